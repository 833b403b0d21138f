package etcdstore

import (
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// identity is that of an etcd for as long as it has surely forgotten nothing.
type identity struct {
	// A backup that was restored is another cluster, and may lack a lease that still runs.
	Cluster uint64

	// A member that has lost its folder and one that is late can be a majority, which lacks the latest
	// writes. They have to elect a leader, in a raft term above all that are in the records they have.
	// The forgotten writes may have had that very term: so only a record can vouch for a term, and
	// not a process that has seen it for long.
	//
	// Since format 3. An instance of format 2 leaves it as it is, and one of format 1 erases it.
	RaftTerm uint64 `json:",omitempty"`
}

func identityOf(reply *etcdserverpb.ResponseHeader) identity {
	return identity{reply.ClusterId, reply.RaftTerm}
}

// remembers reports whether etcd has lost nothing since a record was stamped. Where that has no raft
// term, the cluster must do: else each handover from an earlier version would wait for a whole lease.
func (now identity) remembers(stamped identity) bool {
	return now.Cluster == stamped.Cluster && (now.RaftTerm == stamped.RaftTerm || stamped.RaftTerm == 0)
}

// version is that of the entry whose record has this text.
func (now identity) version(text []byte) string {
	return fmt.Sprintf("%x/%x %s", now.Cluster, now.RaftTerm, text)
}

// parse is version in reverse.
func parse(version string) (at identity, text string, found value) {
	id, text, _ := strings.Cut(version, " ")
	_, _ = fmt.Sscanf(id, "%x/%x", &at.Cluster, &at.RaftTerm)
	_ = register.Unmarshal([]byte(text), &found) // which entryOf has read
	return at, text, found
}

// Locate is as register.Locator says: the id of the cluster, which all its members share.
func (*etcd) Locate(e register.Entry) contract.Location {
	cluster, _, _ := strings.Cut(e.Version, "/")
	return contract.Location{Server: cluster}
}
