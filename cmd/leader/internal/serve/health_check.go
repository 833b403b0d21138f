package serve

import (
	"context"
	"errors"
	"sync"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/instance"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/watchdog"
)

var errSilent = errors.New("the application does not answer at --check")

// leadWhileItAnswers is Lead for an application, which runs also where nobody leads. With --check, this instance takes
// part only while that answers: else one that hangs would be elected, again and again.
func leadWhileItAnswers(ctx context.Context, in *instance.Instance, w instance.Watchdog, work func(context.Context) error) (err error) {
	if !w.HasCheck() {
		return in.Election().Lead(ctx, work)
	}
	for ctx.Err() == nil && err == nil {
		in.StandAside(errSilent)
		err = leadUntilSilent(ctx, in, w, work)
	}
	return err
}

// leadUntilSilent waits for the application's first answer, and takes part until there is none for too long. One
// watchdog counts for all that time: to be elected gives an application that hangs no new time.
func leadUntilSilent(ctx context.Context, in *instance.Instance, w instance.Watchdog, work func(context.Context) error) error {
	present, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	alive, silent := context.WithCancel(present)
	answered := make(chan struct{})
	begin := sync.OnceFunc(func() { close(answered) })
	watched := watchdog.New(alive, machine.Real{}, silent).In(alive)
	go w.Poll(alive, in.Log(), func() {
		watchdog.Feed(watched, w.Timeout())
		begin()
	})
	select {
	case <-answered:
	case <-ctx.Done():
		return nil
	}

	var leads sync.Mutex // a term ends first, so that the history says why
	context.AfterFunc(alive, func() {
		leads.Lock()
		defer leads.Unlock()
		if present.Err() == nil {
			in.Log().Warn("the application does not answer: taking no part until it does", "watchdog", w.Timeout())
			leave(errSilent)
		}
	})
	return in.Election().Lead(present, func(term context.Context) error {
		leads.Lock()
		defer leads.Unlock()
		defer context.AfterFunc(alive, func() {
			if present.Err() == nil {
				leaderelection.Progress(term, instance.Triggered)
			}
		})()
		return work(term)
	})
}
