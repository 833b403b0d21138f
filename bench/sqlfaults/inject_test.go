//go:build linux || darwin

package sqlfaults

import (
	"database/sql/driver"
	"math/rand/v2"
	"sync"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
)

func silence(in *instance) { in.proxy.SilenceOpen() }

// silenceFullPool first fills the pool with idle connections, as a busy moment of the application does.
func silenceFullPool(connections int) func(*instance) {
	return func(in *instance) {
		sqltest.Fill(in, in.pool, connections)
		silence(in)
	}
}

func slowResponses(roundTrip time.Duration) func(*instance) {
	return func(in *instance) { in.proxy.Delay(roundTrip / 2) }
}

func slowCommits(delay time.Duration) func(*instance) {
	return func(in *instance) { in.server.slowCommits(in.database, delay) }
}

// refuseLoginsOnSlowDisk combines two faults, because a slow disk tends to fill a server.
func refuseLoginsOnSlowDisk(in *instance) {
	in.server.refuseLogins(in.database)
	in.server.slowCommits(in.database, time.Second)
}

func rotateUser(in *instance) {
	old := in.currentUser()
	in.switchUser()
	in.execute(in.server.dropUser(old))
}

// lockRows locks the records of the first n elections that the instance leads.
func lockRows(n int) func(*instance) {
	return func(in *instance) {
		for _, name := range numbered(ledPrefix, n) {
			in.lock(in.server.lockRow(name))
		}
	}
}

func lockTable(table string) func(*instance) {
	return func(in *instance) { in.lock(in.server.lockTable(table)) }
}

func lockRecordsFor(duration time.Duration) func(*instance) {
	return func(in *instance) {
		unlock := in.lock(in.server.lockTable("leader_elections"))
		time.AfterFunc(duration, unlock)
	}
}

// lock executes statement in a session that lasts until unlock is called or the test ends.
func (d *database) lock(statement string) (unlock func()) {
	conn, err := d.admin.Conn(d.Context())
	must.Succeed(d, err)
	unlock = sync.OnceFunc(func() {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // closes the connection
	})
	d.Cleanup(unlock)
	_, err = conn.ExecContext(d.Context(), statement)
	must.Succeed(d, err)
	return unlock
}

// saturatePool starts workers that keep running transactions of the given mean length.
func saturatePool(workers int, length time.Duration) func(*instance) {
	return func(in *instance) {
		for range workers {
			in.running.Go(func() {
				for in.ctx.Err() == nil {
					tx, err := in.pool.BeginTx(in.ctx, nil)
					time.Sleep(length/2 + rand.N(length))
					if err == nil {
						_ = tx.Rollback()
					}
				}
			})
		}
	}
}
