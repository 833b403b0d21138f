package doctor

import (
	"context"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
)

// An obstacle is a state of the server that keeps every candidate from being elected, although the
// server is reachable. The store's errors do not name it, because most obstacles only make requests
// hang, so the doctor asks the server directly.

var readOnlyServer = cause{
	"the server is read-only. It is a replica, the old primary after a switchover, or a primary that was made read-only, for example because its disk is full",
	"point the URL at the primary. If this is the primary, find out why it was made read-only, and then turn off default_transaction_read_only (PostgreSQL) or read_only (MySQL)",
	goesOn,
}

var pausedWrites = cause{
	"Redis has paused writes: it answers reads, and lets writes wait. CLIENT PAUSE does that, and so does a failover while it is in progress",
	"wait for the failover or maintenance to finish. If a client has paused Redis by mistake:\nCLIENT UNPAUSE",
	goesOn,
}

// backend returns the store behind the one that package stores has opened, or nil for any other.
func (e *target) backend() contract.Store {
	if opened, ok := e.store.(stores.Store); ok {
		return opened.Backend()
	}
	return nil
}

// findObstacle sets e.obstacle, and reports whether there is one. err is the result of the last
// request to the store, and may be nil.
func (e *target) findObstacle(ctx context.Context, err error) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*e.patience)
	defer cancel()
	key := e.Config.RedisKeyName
	switch server := e.backend().(type) {
	case stores.Postgres:
		e.obstacle = postgresObstacle(ctx, server, key, err)
	case stores.MySQL:
		e.obstacle = mysqlObstacle(ctx, server, key, err)
	case stores.Etcd:
		if isLate(err) {
			e.obstacle = listMembers(ctx, server.Client, e.patience/2).lostQuorum()
		}
	}
	return e.obstacle != cause{}
}

// pausesWrites reports whether Redis answers PING but not a write. The write deletes a key that
// does not exist.
func (e *target) pausesWrites(ctx context.Context) bool {
	return e.answersOnly(ctx, e.ping(""), func(ctx context.Context) error { return e.node.Del(ctx, e.own).Err() })
}
