package doctor

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// etcdMembers is the state of an etcd cluster's voting members, as seen from this machine.
type etcdMembers struct {
	total int
	down  []string // their names and client URLs
	err   error    // why the members are unknown
}

// listMembers asks each member for its status, and waits up to timeout for each step. It tries the
// client's endpoints as well as the URLs that members advertise, which may not be reachable from here.
func listMembers(ctx context.Context, client *clientv3.Client, timeout time.Duration) etcdMembers {
	var list *clientv3.MemberListResponse
	var err error
	within(ctx, timeout, func(ctx context.Context) {
		list, err = client.MemberList(ctx, clientv3.WithSerializable()) // which needs no quorum
	})
	if err != nil {
		return etcdMembers{err: err}
	}
	var up sync.Map
	isUp := func(id uint64) bool { _, ok := up.Load(id); return ok }
	ask := func(endpoints []string) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		var asking sync.WaitGroup
		for _, endpoint := range endpoints {
			asking.Go(func() {
				if status, err := client.Status(ctx, endpoint); err == nil {
					up.Store(status.Header.MemberId, true)
				}
			})
		}
		asking.Wait()
	}
	ask(client.Endpoints())
	var advertised []string
	for _, member := range list.Members {
		if !isUp(member.ID) {
			advertised = append(advertised, member.ClientURLs...)
		}
	}
	ask(advertised)

	var members etcdMembers
	for _, member := range list.Members {
		if member.IsLearner {
			continue
		}
		members.total++
		if !isUp(member.ID) {
			members.down = append(members.down, fmt.Sprintf("%q at %s", member.Name, cmp.Or(strings.Join(member.ClientURLs, ", "), "no address yet")))
		}
	}
	return members
}

// spare returns how many more members may fail before the cluster loses its quorum.
func (m etcdMembers) spare() int { return m.total - len(m.down) - (m.total/2 + 1) }

func (m etcdMembers) String() string {
	return fmt.Sprintf("%d of %d members answer, and %s does not", m.total-len(m.down), m.total, strings.Join(m.down, " and "))
}

const etcdRemedy = "start the member, or read its log. If it is running, this machine cannot reach it: check the network and its --advertise-client-urls"

// lostQuorum explains a request that got no answer, if too few members are up.
func (m etcdMembers) lostQuorum() cause {
	if len(m.down) == 0 || m.spare() >= 0 {
		return cause{}
	}
	return cause{"etcd has lost its quorum: " + m.String(), etcdRemedy, goesOn}
}

// checkMembers is the topology check of an etcd that still works.
func (e *target) checkMembers(ctx context.Context, client *clientv3.Client) Result {
	r := Result{Check: "topology", Status: OK}
	switch members := listMembers(ctx, client, e.patience/2); {
	case members.err != nil:
		r.unknown("whether all members are up", members.err, "run etcdctl endpoint health --cluster as an administrator")
	case len(members.down) == 0:
		r.note("%d of %[1]d members answer", members.total)
	default:
		e.degraded = cause{why: "an etcd member is down: " + members.String(), do: etcdRemedy}
		if members.spare() == 0 {
			e.degraded.why += ". If one more fails, no leader can be elected"
		}
		r.because(Warn, e.degraded)
	}
	return r
}
