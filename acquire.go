package leaderelection

import (
	"cmp"
	"context"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
)

// Term is a leadership that Acquire has won.
type Term struct {
	ctx     context.Context
	release func() error
}

// Context ends when this instance leads no more, or is to stop. It is the one that Lead gives to
// its work: TermFromContext reads the fencing token, and context.Cause the reason for the end.
func (t *Term) Context() context.Context { return t.ctx }

// Release ends the lease, and blocks until that is done. Call it when your work has ended, also if
// Context has ended before: the lease is held until then, so that nobody else works meanwhile. Its errors
// are those of Lead. To call it again changes nothing, and returns the same.
func (t *Term) Release() error { return t.release() }

// Acquire blocks until this instance leads, and returns its term. It is Lead for programs that are written
// around a lock, and for those that lead once and then exit:
//
//	term, err := leaderelection.Acquire(ctx, election)
//	if err != nil {
//		return err
//	}
//	defer term.Release() // the lease is held until then
//	return runScheduler(term.Context())
//
// The ctx is also that of the term: when it ends, Context does. If it ends before this instance leads, Acquire
// returns its cause. The other errors are those of Lead; ErrAlreadyStarted, for one, if an earlier term was not
// released. A term that nobody can release any more, since the program has dropped it, is reported in the log.
func Acquire(ctx context.Context, election Participant) (*Term, error) {
	candidacy, stop := context.WithCancel(ctx)
	leading, released, over := make(chan context.Context, 1), make(chan struct{}), make(chan error, 1)
	go func() {
		over <- election.Lead(candidacy, func(term context.Context) error {
			leading <- term
			<-released // not term.Done(): the caller may still work
			return nil
		})
	}()
	select {
	case err := <-over:
		stop()
		return nil, cmp.Or(err, context.Cause(ctx), ErrStopped)
	case ctx := <-leading:
		isReleased := new(atomic.Bool) // no channel: the garbage collector is outside of any synctest bubble
		term := &Term{ctx, sync.OnceValue(func() error {
			isReleased.Store(true)
			stop() // first, or Lead would lead again
			close(released)
			return <-over
		})}
		runtime.AddCleanup(term, reportUnreleased, unreleased{election, isReleased})
		return term, nil
	}
}

// unreleased is what is left of a term that the program has dropped.
type unreleased struct {
	election   Participant
	isReleased *atomic.Bool
}

// reportUnreleased leaves the lease alone: the work may go on without its Term.
func reportUnreleased(u unreleased) {
	if e, ok := u.election.(*Election); ok && !u.isReleased.Load() {
		e.log(slog.LevelError, "the program has dropped a term without releasing it: nobody else can lead until it exits; call Release when the work has ended")
	}
}
