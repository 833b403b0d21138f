//go:build unix

package run

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/errkind"
)

// runJob is run, but waits while the store refuses the login. A password that is changed on the server first
// would else cost the night's run, on all machines.
func (o *runOptions) runJob(cmd *cobra.Command, command []string) error {
	began := time.Now()
	for {
		refusal := o.run(cmd, command)
		if o.job.noWait || !isRefusedLogin(refusal) {
			return refusal
		}
		longest := o.job.longestOutage(o.wait, o.Config().LockTTL)
		if o.wait > 0 {
			longest = o.wait
		}
		signals, unsubscribe := subscribe()
		if o.job.waited == 0 {
			o.output.UnbufferedLog().Warn("the store refuses the login; trying again until that is mended", "error", text.OfError(refusal), "longest", longest)
		}
		sig, accepted := o.awaitLogin(signals, began.Add(longest))
		unsubscribe()
		switch {
		case sig != 0:
			return exit.With(exit.Signalled + int(sig))
		case !accepted:
			return fmt.Errorf("%w\n  leader has tried for %v. The job has not run here", refusal, longest)
		}
		o.job.waited = time.Since(began)
	}
}

// awaitLogin tries less and less often, since servers log each refusal. It returns the signal that has ended it, if any.
func (o *runOptions) awaitLogin(signals <-chan os.Signal, until time.Time) (end syscall.Signal, accepted bool) {
	wasAtTerminal := atTerminal()
	for pause := o.Config().RetryInterval; time.Now().Before(until); {
		select {
		case sig := <-signals:
			if sig == syscall.SIGTERM || sig == syscall.SIGINT || sig == syscall.SIGQUIT || sig == syscall.SIGHUP && wasAtTerminal && terminalIsGone() {
				return sig.(syscall.Signal), false
			}
		case <-time.After(min(pause, time.Until(until))):
			if o.isLetIn() {
				return 0, true
			}
			pause = min(2*pause, o.Config().LockTTL)
		}
	}
	return 0, false
}

// isLetIn reports whether the store answers, if only to name another mistake. A server may be away while its
// password is changed.
func (o *runOptions) isLetIn() bool {
	store, err := o.Store().Open()
	if err == nil {
		defer store.Close()
		ctx, cancel := context.WithTimeout(context.Background(), stores.Timeout)
		defer cancel()
		_, err = store.Inspect(ctx, o.Config().RedisKeyName, 0)
	}
	_, isMistake := errors.AsType[*leaderelection.ConfigurationError](err)
	return err == nil || isMistake && !isRefusedLogin(err)
}

func isRefusedLogin(err error) bool { return stores.KindOf(err) == errkind.Login }
