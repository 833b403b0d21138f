//go:build unix

package run

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/errkind"
)

// runJob is like [runOptions.run], but retries while the store rejects the login. The retries cover
// a password rotation in which the server gets the new password before the clients do. Without
// them, every machine would miss a run that is scheduled in between.
func (o *runOptions) runJob(cmd *cobra.Command, command []string) error {
	for {
		err := o.run(cmd, command)
		if o.job.noWait || !isRefusedLogin(err) {
			return err
		}
		timeout := o.job.outageTimeout(o.wait, o.Config().LockTTL)
		if o.wait > 0 {
			timeout = o.wait
		}
		wasAtTerminal := atTerminal()
		signals := subscribe(o.signals.stop)
		if o.job.waited == 0 {
			o.output.UnbufferedLog().Warn("store rejected the login; retrying", "error", text.OfError(err), "longest", timeout)
		}
		sig, accepted := o.awaitLogin(signals, wasAtTerminal, o.job.started.Add(timeout))
		signals.unsubscribe()
		if sig == 0 {
			sig = unreadStop(signals, wasAtTerminal)
		}
		switch {
		case sig != 0:
			return o.stoppedError(sig)
		case !accepted:
			return fmt.Errorf("%w\n  Gave up after retrying for %v. The job did not run on this machine", err, timeout)
		}
		o.job.waited = time.Since(o.job.started)
	}
}

// awaitLogin retries the login until it is accepted, the deadline passes, or a signal asks this
// process to stop, in which case it returns that signal. It backs off exponentially because servers
// log every failed login.
func (o *runOptions) awaitLogin(signals subscription, wasAtTerminal bool, deadline time.Time) (end syscall.Signal, accepted bool) {
	for backoff := o.Config().RetryInterval; time.Now().Before(deadline); {
		select {
		case sig := <-signals.stops:
			return sig.(syscall.Signal), false
		case sig := <-signals.others:
			if isQuitOrHangup(sig, wasAtTerminal) {
				return sig.(syscall.Signal), false
			}
		case <-time.After(min(backoff, time.Until(deadline))):
			if o.loginAccepted() {
				return 0, true
			}
			backoff = min(2*backoff, o.Config().LockTTL)
		}
	}
	return 0, false
}

// unreadStop returns a request to stop that arrived during the last attempt to log in, or 0. The
// subscription must have ended.
func unreadStop(signals subscription, wasAtTerminal bool) syscall.Signal {
	if len(signals.stops) > 0 {
		return (<-signals.stops).(syscall.Signal)
	}
	for sig := range signals.others {
		if isQuitOrHangup(sig, wasAtTerminal) {
			return sig.(syscall.Signal)
		}
	}
	return 0
}

// isQuitOrHangup reports whether sig is SIGQUIT, or a SIGHUP caused by closing the terminal.
func isQuitOrHangup(sig os.Signal, wasAtTerminal bool) bool {
	return sig == syscall.SIGQUIT || (sig == syscall.SIGHUP && wasAtTerminal && terminalIsGone())
}

// loginAccepted reports whether the store accepts the login, even if it then reports a different
// configuration error. An unreachable store does not count, because a server can be down while its
// password is being changed.
func (o *runOptions) loginAccepted() bool {
	store, err := o.Store().Open()
	if err == nil {
		defer store.Close()
		ctx, cancel := context.WithTimeout(context.Background(), stores.Timeout)
		defer cancel()
		_, err = store.Inspect(ctx, o.Config().RedisKeyName, 0)
	}
	return err == nil || (errkind.IsPermanent(err) && !isRefusedLogin(err))
}

func isRefusedLogin(err error) bool { return stores.KindOf(err) == errkind.Login }
