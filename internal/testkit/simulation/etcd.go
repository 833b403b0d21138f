package simulation

import (
	"errors"

	"example.com/leaderelection/register"
)

// basis is the server state on which a change was decided. The server returns it in
// register.Entry.Source, and gets it back in the Source of the change that replaces that entry.
type basis struct {
	token       string
	incarnation int
	claim       string
}

func (h *host) basis() basis { return basis{h.token, h.incarnation, h.record.Claim} }

var errRaftTerm = errors.New("etcd elected a new raft leader or was restored")

// transact swaps the record as etcdstore does. An etcd transaction can compare the record, but not
// the Raft term (simulated by h.incarnation, which grows with each restart or failover). A change
// that was decided in an earlier Raft term is therefore still written. The client then sees the new
// Raft term in the reply, and must not become the leader through that change. If such a change
// grants a lease, transact passes the lease's ID (its claim) to displaces.
func (h *host) transact(token string, c register.Change, displaces func(claim string)) answer {
	decided, _ := c.Source.(basis)
	isOutdated := c.Leads && decided.incarnation != h.incarnation
	if decided.token == h.token {
		switch {
		case !isOutdated:
			h.check(h.entry(), c)
		case len(c.Events) > 0:
			displaces(c.Claim)
		}
		h.write(token, c, decided.incarnation)
	}
	now := h.entry()
	switch {
	case !isOutdated || now.Claim != c.Claim:
		return answer{entry: now, yes: h.token == token}
	case decided.claim == c.Claim: // a renewal is retried on the new state
		return answer{entry: now}
	default:
		return answer{err: errRaftTerm}
	}
}
