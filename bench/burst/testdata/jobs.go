// Command jobs starts the same empty jobs on three instances at once. Its arguments are a store's
// URL, the number of jobs and a time limit. It prints "ready", waits for a line of input, starts the
// jobs, and prints the number of jobs that ran, the number of runs, when the last job started, when
// the last call returned, and its peak memory in KB.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/redisstore"
)

func main() {
	jobs := must(strconv.Atoi(os.Args[2]))
	limit := must(time.ParseDuration(os.Args[3]))
	var (
		mu        sync.Mutex
		hasRun    = map[int]bool{}
		runs      int
		lastStart time.Time
		calls     sync.WaitGroup
	)
	start := make(chan struct{})
	for range 3 {
		store := open(os.Args[1])
		// The first job waits for a new store's quarantine, and opens a connection.
		must(newElection(store, "first").Once(context.Background(), time.Hour, func(context.Context) error { return nil }))
		for job := range jobs {
			election := newElection(store, fmt.Sprint(os.Getpid(), "-", job))
			calls.Go(func() {
				<-start
				must(election.Once(context.Background(), time.Hour, func(context.Context) error {
					mu.Lock()
					defer mu.Unlock()
					hasRun[job] = true
					runs++
					lastStart = time.Now()
					return nil
				}))
			})
		}
	}
	fmt.Println("ready")
	must(fmt.Scanln())

	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	close(start)
	go func() {
		calls.Wait()
		cancel()
	}()
	<-ctx.Done()
	mu.Lock()
	fmt.Println(len(hasRun), runs, max(0, lastStart.Sub(began).Seconds()), time.Since(began).Seconds(), peakMemory())
}

// peakMemory does not use getrusage, whose result includes the memory of the parent process.
func peakMemory() string {
	_, rest, _ := strings.Cut(string(must(os.ReadFile("/proc/self/status"))), "VmHWM:")
	return strings.Fields(rest)[0]
}

func open(url string) contract.Store {
	if strings.HasPrefix(url, "redis:") {
		return redisstore.New(redisstore.NewClient(must(redis.ParseURL(url)), nil))
	}
	db := must(sql.Open("pgx", url))
	must(0, postgresstore.CreateTables(context.Background(), db))
	return postgresstore.New(db)
}

func newElection(store contract.Store, name string) *leaderelection.Election {
	quiet := leaderelection.WithLogger(slog.New(slog.DiscardHandler))
	return must(leaderelection.New(store, leaderelection.NewConfig(name), quiet))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
