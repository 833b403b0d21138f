// This program has every release of each old program that the test migrates. The test compiles it
// together with the guide's code, and reads its log.
package main

import (
	"context"
	"flag"
	"log"
	"os/signal"
	"syscall"
	"time"
)

var (
	name     = flag.String("name", "", "the instance's name in the log")
	url      = flag.String("url", "", "the server's URL")
	lockKind = flag.String("lock", "", "the old lock: waiting, tried, lasting or per-run")
	release  = flag.String("release", "", "old, both or new")
	isPass   = flag.Bool("pass", false, "whether the work is a short pass instead of lasting")
	interval = flag.Duration("interval", time.Second, "the interval of the old loop")
)

func main() {
	flag.Parse()
	log.SetPrefix(*name + " ")
	log.SetFlags(log.Lmicroseconds)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	log.Print("EVENT started")
	run := map[string]func(context.Context) error{
		"waiting": runOnPostgres,
		"tried":   runOnPostgres,
		"lasting": runLeaderOnRedis,
		"per-run": runJobOnRedis,
	}[*lockKind]
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}

// repeat is the old program's loop.
func repeat(ctx context.Context, pass func() error) error {
	ticker := time.NewTicker(*interval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		if err := pass(); err != nil {
			log.Print(err)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
	return nil
}

func work(ctx context.Context) error {
	log.Print("EVENT begin")
	defer log.Print("EVENT end")
	if !*isPass {
		<-ctx.Done()
	}
	time.Sleep(100 * time.Millisecond) // the pass, or the time that lasting work takes to stop
	return ctx.Err()
}
