package main

import (
	"context"
	"errors"
	"sync"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/watchdog"
)

var errSilent = errors.New("the application does not answer at --check")

// leadWhileItAnswers is Lead for an application, which runs also where nobody leads. With --check, this instance takes
// part only while that answers: else one that hangs would be elected, again and again.
func (m member) leadWhileItAnswers(ctx context.Context, w watchdogOptions, work func(context.Context) error) (err error) {
	if w.check == "" {
		return m.election.Lead(ctx, work)
	}
	for ctx.Err() == nil && err == nil {
		m.standAside(errSilent)
		err = m.leadUntilSilent(ctx, w, work)
	}
	return err
}

// leadUntilSilent waits for the application's first answer, and takes part until there is none for too long. One
// watchdog counts for all that time: to be elected gives an application that hangs no new time.
func (m member) leadUntilSilent(ctx context.Context, w watchdogOptions, work func(context.Context) error) error {
	present, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	alive, silent := context.WithCancel(present)
	answered := make(chan struct{})
	begin := sync.OnceFunc(func() { close(answered) })
	watched := watchdog.New(alive, machine.Real{}, silent).In(alive)
	go w.ask(alive, m.log, func() {
		watchdog.Feed(watched, w.within)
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
			m.log.Warn("the application does not answer: taking no part until it does", "watchdog", w.within)
			leave(errSilent)
		}
	})
	return m.election.Lead(present, func(term context.Context) error {
		leads.Lock()
		defer leads.Unlock()
		defer context.AfterFunc(alive, func() {
			if present.Err() == nil {
				leaderelection.Progress(term, triggered)
			}
		})()
		return work(term)
	})
}

// standAside tells why this instance takes no part.
func (m member) standAside(why error) {
	m.sidecar.Observe(leaderelection.Event{Kind: leaderelection.Left, Election: m.election, Key: m.key, Err: why})
	m.systemd.waits(why)
}
