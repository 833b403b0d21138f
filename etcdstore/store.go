// Package etcdstore keeps elections in etcd.
//
// One Store serves any number of elections over one client. Name all members in the client's
// Endpoints: an election goes on while most of them live. With authentication, its user needs a
// role that may read and write the keys that begin with [Prefix].
//
// etcd has no clock that can be asked. So each process counts for itself how long a lease
// lasts, from when it first saw it. A new process waits for a whole LockTTL before it takes
// over from a leader that has died. See the project's docs/etcd.md.
//
// # The keys
//
// NAME is the election's name, escaped as in a URL.
//
//	leaderelection/record/NAME        who holds the lease and for how long, as JSON (register.Record).
//	                                  Cluster and RaftTerm say which etcd has confirmed that
//	leaderelection/candidate/NAME/ID  a candidate that is present. The key ends with an etcd lease of 10 s
//	leaderelection/history/NAME/…     beginnings and ends of terms, and what people have asked for
package etcdstore

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/leaderelection/register"
)

// Store keeps elections in etcd. It is safe for concurrent use.
type Store struct {
	*base
	etcd *etcd
}

// base is embedded for its methods, and no field for others.
type base = register.Store

// New makes a Store over client, which stays the caller's: close it after the elections have
// stopped.
func New(client *clientv3.Client) *Store {
	etcd := &etcd{client: client}
	return &Store{register.New(etcd), etcd}
}

// Elections returns the names (Config.RedisKeyName) of all elections there are, sorted.
func (s *Store) Elections(ctx context.Context) ([]string, error) {
	return register.Elections(ctx, s.etcd)
}
