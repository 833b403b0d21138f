package etcdstore

import (
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// identity is an etcd cluster's ID and raft term. As long as both are unchanged, the cluster cannot
// have lost any writes.
type identity struct {
	// Cluster is the cluster ID. Restoring a backup creates a new cluster, which may be missing a
	// lease that is still valid.
	Cluster uint64

	// RaftTerm detects writes that were lost within a cluster. A member that has lost its data
	// directory and a lagging member can form a majority that lacks the latest writes. They must
	// then elect a raft leader, in a raft term higher than that of any record they hold. A record
	// is therefore trusted only if it was written in the current raft term. Having observed a raft
	// term for a long time proves nothing, because the lost writes may have been made in a term
	// with the same number.
	//
	// The field was added in format 3. Instances that use format 2 preserve it, and instances that
	// use format 1 erase it.
	RaftTerm uint64 `json:",omitempty"`
}

func identityOf(reply *etcdserverpb.ResponseHeader) identity {
	return identity{reply.ClusterId, reply.RaftTerm}
}

// hasAllWritesSince reports whether etcd has lost no writes since a record was written under the
// identity stamped. Records from earlier versions of this package have no raft term. For them only
// the cluster ID is compared, because otherwise every handover from such a version would wait for a
// full lease.
func (id identity) hasAllWritesSince(stamped identity) bool {
	return id.Cluster == stamped.Cluster && (id.RaftTerm == stamped.RaftTerm || stamped.RaftTerm == 0)
}

// version returns the entry version for a record whose stored value is text.
func (id identity) version(text []byte) string {
	return fmt.Sprintf("%x/%x %s", id.Cluster, id.RaftTerm, text)
}

// parseVersion is the inverse of identity.version.
func parseVersion(version string) (at identity, text string, found value) {
	id, text, _ := strings.Cut(version, " ")
	_, _ = fmt.Sscanf(id, "%x/%x", &at.Cluster, &at.RaftTerm)
	_ = register.Unmarshal([]byte(text), &found) // entryOf has already validated text
	return at, text, found
}

// Locate implements [register.Locator]. It identifies the server by the cluster ID, which all
// members share.
func (*etcd) Locate(e register.Entry) contract.Location {
	cluster, _, _ := strings.Cut(e.Version, "/")
	return contract.Location{Server: cluster}
}
