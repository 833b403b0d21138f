//go:build linux || darwin || windows

package checker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/redisstore"
	"github.com/redis/go-redis/v9"
)

// Run is like [RunIn], with the Redis at settings.URL as the store.
//
// It uses the default options of go-redis. That is the hardest case for an election, because such a
// client ignores context deadlines and can block calls for many seconds.
func Run(settings Settings) error {
	server, err := redis.ParseURL(settings.URL)
	if err != nil {
		return fmt.Errorf("checker: %w", err)
	}
	client := redis.NewClient(server)
	defer func() { _ = client.Close() }()
	return RunIn(redisstore.New(client), settings)
}

// RunIn participates in the election in store until [Process.Stop] is called, and prints
// records of when the process is the leader. The process exits immediately if its parent exits.
func RunIn(store contract.Store, settings Settings) error {
	stops, hangs := make(chan os.Signal, 1), make(chan struct{}, 1)
	go obeyParent(stops, hangs)
	options := []leaderelection.Option{
		leaderelection.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, nil))),
		leaderelection.WithObserver(leaderelection.ObserverFunc(func(event leaderelection.Event) {
			Print(Record{Kind: Event, At: At(event.Time), What: event.Kind.String(), Term: event.Term, Err: errorText(event.Err)})
			if errors.Is(event.Err, leaderelection.ErrSplitBrain) {
				Print(Record{Kind: SplitBrain, At: At(event.Time), Term: event.Term})
			}
		})),
	}
	if settings.TakesOver {
		options = append(options, leaderelection.WithCrashTakeover())
	}
	election, err := leaderelection.New(store, settings.config(), options...)
	if err != nil {
		return err
	}
	became := make(chan struct{}, 1)
	election.OnBecomeLeader(func() {
		offer(became, struct{}{})
		Print(Record{Kind: Became, Leads: election.IsLeader()})
	})
	election.OnLoseLeadership(func() { Print(Record{Kind: Lost, Leads: election.IsLeader()}) })

	signal.Notify(stops, syscall.SIGTERM)
	go func() {
		<-stops
		_ = election.Stop() // Lead returns the same error
	}()
	Print(Record{Kind: Hello})
	watching, stop := context.WithCancel(context.Background())
	watched := make(chan struct{})
	go func() { defer close(watched); watch(watching, election, settings.Pace, became) }()
	err = election.Lead(context.Background(), func(ctx context.Context) error { return doWork(ctx, settings, hangs) })
	stop()
	<-watched
	if errors.Is(err, leaderelection.ErrStopped) { // stopped before it joined the election
		err = nil
	}
	Print(Record{Kind: Bye, Err: errorText(err)})
	return err
}

// Print prints a record for the parent process, setting At to the current time if it is zero. If
// the write fails, the parent is gone and Print exits the process. It is safe for concurrent use,
// because each record is a single Write.
func Print(record Record) {
	record.At = cmp.Or(record.At, Now())
	if json.NewEncoder(os.Stdout).Encode(record) != nil {
		os.Exit(1)
	}
}

// obeyParent forwards the requests on standard input, and exits this process when the parent closes
// its end. That covers systems without a parent-death signal and candidates whose parent was killed.
func obeyParent(stops chan<- os.Signal, hangs chan<- struct{}) {
	for request := make([]byte, 1); ; {
		if _, err := io.ReadFull(os.Stdin, request); err != nil {
			os.Exit(1)
		}
		switch request[0] {
		case requestStop:
			offer[os.Signal](stops, syscall.SIGTERM)
		case requestHang:
			offer(hangs, struct{}{})
		}
	}
}

// offer sends a value unless an earlier one is still pending.
func offer[T any](to chan<- T, value T) {
	select {
	case to <- value:
	default:
	}
}

// These intervals are relatively long because short sleeps are the main CPU cost here, and there
// are many processes.
const (
	// A follower is woken when it becomes the leader. It samples in between only to catch IsLeader
	// returning true without a callback.
	followerPace = 5 * time.Millisecond
	workPace     = 2 * time.Millisecond
)

// watch samples IsLeader repeatedly until ctx is canceled.
func watch(ctx context.Context, election *leaderelection.Election, pace time.Duration, became <-chan struct{}) {
	sampler := NewSampler(Lead, Print)
	defer sampler.End()
	for ctx.Err() == nil {
		leads := false
		sampler.Sample(func() (int64, bool) {
			term := election.Term() // must be read before IsLeader; see Sample
			leads = election.IsLeader()
			return term, leads
		})
		if leads {
			sleepPrecisely(pace)
			continue
		}
		select {
		case <-became:
		case <-time.After(followerPace):
		}
	}
}

// doWork is the leader's work function, and prints records of when it is running. It runs until ctx
// is canceled. If the term ended voluntarily, it continues for the duration settings.TidyUp, as if
// it were cleaning up, which checks the guarantee that no other leader starts until the work has
// returned.
func doWork(ctx context.Context, settings Settings, hangs <-chan struct{}) error {
	term, _ := leaderelection.TermFromContext(ctx)
	sampler := NewSampler(Work, Print)
	defer sampler.End()

	var canceledAt time.Time
	for {
		leaderelection.Progress(ctx, settings.Watchdog)
		select {
		case <-hangs:
			<-ctx.Done()
			return nil
		default:
		}
		working := false
		sampler.Sample(func() (int64, bool) {
			working = ctx.Err() == nil
			if !working && endedVoluntarily(ctx) {
				if canceledAt.IsZero() {
					canceledAt = time.Now()
				}
				working = time.Since(canceledAt) < settings.TidyUp
			}
			return term, working
		})
		if !working {
			return nil
		}
		sleepUnlessCanceled(ctx)
	}
}

// sleepUnlessCanceled sleeps for workPace, and returns early if ctx is canceled during the sleep.
func sleepUnlessCanceled(ctx context.Context) {
	done := ctx.Done()
	if ctx.Err() != nil {
		done = nil // already canceled and cleaning up, so sleep for the full time
	}
	select {
	case <-done:
	case <-time.After(workPace):
	}
}

func endedVoluntarily(ctx context.Context) bool {
	cause := context.Cause(ctx)
	return errors.Is(cause, leaderelection.ErrStopped) || errors.Is(cause, leaderelection.ErrResigned)
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
