package errkind

import "errors"

// ErrUnconfirmed means that Redis may have stored a lease, but may also have been replaced.
var ErrUnconfirmed = errors.New("the lease does not count")

// ErrReplicaSilent is the reason for which a Redis primary behind a single address, or in a Cluster of
// one shard, confirms no lease. A query of the election reports its Problem as a warning, for as long as
// Redis lists the replica.
var ErrReplicaSilent = &RejectionError{
	Problem: "no replica of this Redis responds and one has fallen silent, so it may have been promoted in a network partition",
	Remedy: "restore the replica. If it is gone for good, restart the instances once Redis no longer lists it. " +
		"A replica is also silent while it saves at a restart or runs a slow command, so add a second replica outside the primary's zone, " +
		"or use a lease of twice that time. " +
		`If nothing ever promotes a replica, use the option "WithIgnoreReplicas" or the flag --ignore-replicas`,
	Err: ErrUnconfirmed,
}
