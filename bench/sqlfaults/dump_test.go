//go:build linux || darwin

package sqlfaults

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/sqltest"
)

// loadedDump is one instance whose leaders commit all the time while a MySQL dump is loaded. The dump
// has older terms of half of the elections, and lacks the others. All leaders must keep their terms,
// and commit again.
type loadedDump struct{ leads int }

func (w loadedDump) run(d *database, c client) error {
	names := numbered(ledPrefix, w.leads)
	earlier := d.newRival()
	if err := earlier.campaign(names[:w.leads/2]).awaitAll(setupTimeout); err != nil {
		return fmt.Errorf("before the dump: %w", err)
	}
	earlier.stop()
	loadElections := d.dump("leader_elections")
	loadTerms := d.dump("leader_terms")

	counts, commits := d.newInstance(c).commitAsLeader(names)
	if err := counts.awaitAll(setupTimeout); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	settle()
	loadElections()
	time.Sleep(2 * heartbeat) // the file has a long history between the two tables
	loadTerms()

	time.Sleep(heartbeat)
	for i := range commits {
		commits[i].Store(0)
	}
	time.Sleep(leaderelection.DefaultLockTTL)
	stuck := 0
	for i := range commits {
		if commits[i].Load() == 0 {
			stuck++
		}
	}
	if lost := counts.ended.Load(); stuck > 0 || lost > 0 {
		return fmt.Errorf("%d of %d leaders cannot commit, and %d terms were lost; want none", stuck, w.leads, lost)
	}
	return nil
}

// dump copies a table, and returns a function that loads the copy in the same steps as a file
// from mysqldump --replace.
func (d *database) dump(table string) (load func()) {
	d.execute(fmt.Sprintf("CREATE TABLE dumped_%[1]s LIKE %[1]s; INSERT INTO dumped_%[1]s SELECT * FROM %[1]s", table))
	return func() {
		d.execute(fmt.Sprintf(`DROP TABLE %[1]s; CREATE TABLE %[1]s LIKE dumped_%[1]s;
			LOCK TABLES %[1]s WRITE, dumped_%[1]s READ; REPLACE INTO %[1]s SELECT * FROM dumped_%[1]s; UNLOCK TABLES`, table))
	}
}

// commitAsLeader is like campaign, but the work keeps calling Commit. The second result counts the
// successful calls in each election.
func (in *instance) commitAsLeader(names []string) (*terms, []atomic.Int64) {
	counts := &terms{elections: len(names)}
	commits := make([]atomic.Int64, len(names))
	workPool := sqltest.Open(in, in.server.driver(), in.server.url(in.currentUser(), in.server.Addr(), in.name))
	for i, name := range names {
		work := func(ctx context.Context) error {
			counts.begun.Add(1)
			defer counts.ended.Add(1)
			for ctx.Err() == nil {
				tx, err := workPool.BeginTx(ctx, nil)
				if err == nil {
					err = in.store.(sqltest.Store).Commit(ctx, tx, name)
				}
				if err == nil {
					commits[i].Add(1)
				}
				time.Sleep(10 * time.Millisecond)
			}
			return ctx.Err()
		}
		election := in.election(name)
		in.start(func(ctx context.Context) error { return election.Lead(ctx, work) })
	}
	return counts, commits
}
