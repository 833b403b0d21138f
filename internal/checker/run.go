//go:build linux || darwin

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

// Run takes part in an election in Redis, as RunIn does.
//
// The client is as go-redis makes it by default: the hardest for an election,
// since it then ignores deadlines and holds calls for many seconds.
func Run(settings Settings) error {
	server, err := redis.ParseURL(settings.URL)
	if err != nil {
		return fmt.Errorf("checker: %w", err)
	}
	client := redis.NewClient(server)
	defer func() { _ = client.Close() }()
	return RunIn(redisstore.New(client), settings)
}

// RunIn takes part in the election until SIGTERM, and prints what this process
// believes. It also ends, at once, when the parent does.
func RunIn(store contract.Store, settings Settings) error {
	dieWithParent()
	options := []leaderelection.Option{
		leaderelection.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, nil))),
		leaderelection.WithObserver(leaderelection.ObserverFunc(func(event leaderelection.Event) {
			Print(Record{Kind: Event, At: At(event.Time), What: event.Kind.String(), Term: event.Term, Err: text(event.Err)})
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
		select {
		case became <- struct{}{}:
		default: // it has found out by itself
		}
		Print(Record{Kind: Became, Leads: election.IsLeader()})
	})
	election.OnLoseLeadership(func() { Print(Record{Kind: Lost, Leads: election.IsLeader()}) })

	stopAtSIGTERM(election)
	hangs := make(chan os.Signal, 1)
	signal.Notify(hangs, syscall.SIGUSR1)
	Print(Record{Kind: Hello})
	watching, stop := context.WithCancel(context.Background())
	watched := make(chan struct{})
	go func() { defer close(watched); watch(watching, election, settings.Pace, became) }()
	err = election.Lead(context.Background(), func(ctx context.Context) error { return doWork(ctx, settings, hangs) })
	stop()
	<-watched
	if errors.Is(err, leaderelection.ErrStopped) { // it was told to stop before it took part
		err = nil
	}
	Print(Record{Kind: Bye, Err: text(err)})
	return err
}

// Print prints a record for the parent, as of now if it has no moment. Where it can't, the process ends: nobody
// listens any more. It is safe for concurrent use, since a record is one Write.
func Print(record Record) {
	record.At = cmp.Or(record.At, Now())
	if json.NewEncoder(os.Stdout).Encode(record) != nil {
		os.Exit(1)
	}
}

// dieWithParent ends this process when its standard input does: the parent holds
// the other end. It is for systems without a signal for that, and for candidates
// whose parent was killed.
func dieWithParent() {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
}

func stopAtSIGTERM(election *leaderelection.Election) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	go func() {
		<-signals
		_ = election.Stop() // Lead returns its error too
	}()
}

// Short naps cost more processor time than everything else here, and there are
// many processes.
const (
	// A follower is woken when it becomes the leader; in between, this is only to
	// find a belief that nobody was told of.
	followerPace = 5 * time.Millisecond
	workPace     = 2 * time.Millisecond
)

// watch asks the election whether it leads, again and again.
func watch(ctx context.Context, election *leaderelection.Election, pace time.Duration, became <-chan struct{}) {
	sampler := NewSampler(Lead, Print)
	defer sampler.End()
	for ctx.Err() == nil {
		leads := false
		sampler.Sample(func() (int64, bool) {
			term := election.Term() // before the answer, as Sample wants it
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

// doWork says for how long it runs: until its ctx ends, and a little longer where it may. After a
// voluntary end nobody else starts before it has returned (P3).
func doWork(ctx context.Context, settings Settings, hangs <-chan os.Signal) error {
	term, _ := leaderelection.TermFromContext(ctx)
	sampler := NewSampler(Work, Print)
	defer sampler.End()

	var told time.Time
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
			if !working && mayTidyUp(ctx) {
				if told.IsZero() {
					told = time.Now()
				}
				working = time.Since(told) < settings.TidyUp
			}
			return term, working
		})
		if !working {
			return nil
		}
		untilTold(ctx)
	}
}

// untilTold waits a little, less if the work is told to end meanwhile.
func untilTold(ctx context.Context) {
	told := ctx.Done()
	if ctx.Err() != nil {
		told = nil // it is tidying up
	}
	select {
	case <-told:
	case <-time.After(workPace):
	}
}

func mayTidyUp(ctx context.Context) bool {
	cause := context.Cause(ctx)
	return errors.Is(cause, leaderelection.ErrStopped) || errors.Is(cause, leaderelection.ErrResigned)
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
