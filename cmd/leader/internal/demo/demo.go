//go:build linux || darwin

// Package demo is what leader demo shows: three processes elect a leader while things go wrong.
//
// It runs on Linux and macOS. It freezes processes with signals that only unix has, and the processes share
// a clock that not every unix lets us read.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/screen"
	"example.com/leaderelection/internal/checker"
	"github.com/redis/go-redis/v9"
)

// Explanation is what the audience is told first.
const Explanation = `Three processes share one Redis, and elect a leader. The demo stops, kills and
freezes the leader, lets its work hang, and takes Redis' data away. Each
process notes what its own IsLeader() says, by the one clock of this machine:
two leaders at once, if only for a moment, would show.`

// DefaultTTL is short, for an audience that waits.
const DefaultTTL = 2 * time.Second

// ErrPromiseBroken is returned after a demo in which two processes led at once, or terms went back.
var ErrPromiseBroken = errors.New("demo: a promise was broken")

// Settings are what the audience may choose.
type Settings struct {
	RedisURL string        // of one server; "" is an embedded one
	TTL      time.Duration // how long a lease lasts without renewal
	For      time.Duration // no act begins after that; 0 is one round

	// Connect makes a client for a URL.
	Connect func(url string) (redis.UniversalClient, error)
}

// Run performs the demo until it is over or the user ends it. Candidates are this program, started again as
// "demo candidate", which must call [Candidate].
func Run(ctx context.Context, out io.Writer, chosen Settings) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	p, err := newPlay(chosen)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(out, "%s\nLeases last %v here, and %v by default.\n\n", Explanation, chosen.TTL, leaderelection.DefaultLockTTL)
	if _, isTerminal := screen.Width(out); isTerminal {
		err = screen.Show(ctx, out.(*os.File), p.lines, func(ctx context.Context) error { return p.perform(ctx, chosen.For) })
	} else {
		p.out = out
		err = p.perform(ctx, chosen.For)
	}
	p.close()

	violations := checker.Judge(&p.history)
	_, _ = io.WriteString(out, summary(p.outcomes, violations))
	return result(violations, err)
}

// result is what Run returns after a play that ended with err.
func result(violations []checker.Violation, err error) error {
	switch {
	case len(violations) > 0:
		return ErrPromiseBroken
	case errors.Is(err, context.Canceled):
		return nil // ctrl-C: the user has seen enough
	default:
		return err
	}
}

// Candidate takes part as one of the demo's processes, which ends then.
func Candidate() error {
	checker.Perform(checker.Run)
	return errors.New("demo candidate is started by leader demo")
}
