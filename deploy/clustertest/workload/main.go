// Workload stands in for the applications that the manifests name. The name under which it is
// started selects the application.
//
// While an application works, it prints "WORK election pod term milliseconds" lines, from which the
// tests reconstruct who worked when. Each timestamp is taken before the application checks that it
// may work, so a process that is paused between the two steps cannot log a false overlap.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"
)

const (
	// stepInterval is the time between two WORK lines, and so the resolution of the measurements.
	stepInterval = 50 * time.Millisecond

	// shutdownTime is how long work continues after SIGTERM. If the lease were released before the
	// work has stopped, the next leader would overlap with it.
	shutdownTime = time.Second
)

var applications = map[string]func(ctx context.Context) error{
	"scheduler":         scheduler,        // embedded.yaml and lease.yaml
	"sharded-scheduler": shardedScheduler, // lease-shards.yaml
	"reports":           reports,          // sidecar.yaml
	"consumer":          command,          // run.yaml
	"send-invoices":     command,          // cronjob.yaml
	"orders":            orders,           // follow-leader.yaml
	"client":            client,           // sends requests to orders
}

func main() {
	name := filepath.Base(os.Args[0])
	application, ok := applications[name]
	if !ok {
		log.Fatalf("unknown application %q", name)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err := application(ctx)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func logWork(election string, term any, at time.Time) {
	pod, _ := os.Hostname()
	fmt.Println("WORK", election, pod, term, at.UnixMilli())
}

// afterShutdown returns a context that is canceled shutdownTime after ctx.
func afterShutdown(ctx context.Context) context.Context {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() { time.AfterFunc(shutdownTime, cancel) })
	return later
}

// work logs a step every interval until ctx is canceled.
func work(ctx context.Context, election string, term any, interval time.Duration) {
	for now := time.Now(); ctx.Err() == nil; now = time.Now() {
		logWork(election, term, now)
		select {
		case <-ctx.Done():
		case <-time.After(interval):
		}
	}
}

// command is a program under "leader run" or "leader once": it works whenever it is running.
func command(ctx context.Context) error {
	serve(healthz())
	work(afterShutdown(ctx), os.Getenv("LEADER_KEY"), os.Getenv("LEADER_TERM"), stepInterval)
	return fmt.Errorf("interrupted: %w", context.Cause(ctx))
}
