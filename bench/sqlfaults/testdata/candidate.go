// Candidate joins many elections on one Store, and keeps handing them over until it is interrupted.
// Its arguments are the driver, the URL and the names of the elections. After each term, it prints
// the election, the term, and two times between which it was certainly the leader.
//
// It uses only the public API, so that it also compiles against the last release.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/signal"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"golang.org/x/sys/unix"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	store := open(os.Args[1], os.Args[2])
	var running sync.WaitGroup
	for _, name := range os.Args[3:] {
		config := leaderelection.NewConfig(name)
		config.LockTTL = 6 * time.Second
		config.HeartbeatInterval = time.Second
		config.RetryInterval = time.Second
		election, err := leaderelection.New(store, config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		check(err)
		running.Go(func() {
			check(election.Lead(ctx, func(ctx context.Context) error {
				lead(ctx, election, name)
				return nil
			}))
		})
	}
	running.Wait()
}

func open(driver, url string) contract.Store {
	check(mysql.SetLogger(&mysql.NopLogger{}))
	db, err := sql.Open(driver, url)
	check(err)
	if driver == "mysql" {
		return mysqlstore.New(db)
	}
	return postgresstore.New(db, pgxlisten.To(url))
}

// lead returns on an even second, so that many elections are contested at once. Some terms are long
// enough to outlast an outage.
func lead(ctx context.Context, election *leaderelection.Election, name string) {
	const step = 2 * time.Second
	end := time.Now().Truncate(step).Add(step * (1 + rand.N[time.Duration](4)))
	term, _ := leaderelection.TermFromContext(ctx)
	first := now()
	last := first
	for at := now(); election.IsLeader() && time.Now().Before(end); at = now() {
		last = at // read before the check, because the process may be paused after it
		time.Sleep(min(20*time.Millisecond, time.Until(end)))
	}
	if last > first {
		fmt.Println(name, term, first, last)
	}
}

// now reads a clock that all processes share, in nanoseconds.
func now() int64 {
	var reading unix.Timespec
	check(unix.ClockGettime(unix.CLOCK_MONOTONIC, &reading))
	return reading.Nano()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
