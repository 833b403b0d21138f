//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/logs"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
)

// runJob is run, but waits while the store refuses the login. A password that is changed on the server first
// would else cost the night's run, on all machines.
func (o *runOptions) runJob(cmd *cobra.Command, command []string) error {
	began := time.Now()
	for {
		refusal := o.run(cmd, command)
		if o.job.noWait || !stores.IsRefusedLogin(refusal) {
			return refusal
		}
		longest := o.job.longestOutage(o.wait, o.config.LockTTL)
		if o.wait > 0 {
			longest = o.wait
		}
		signals, unsubscribe := subscribe()
		if o.job.waited == 0 {
			log := logs.New(held.bypass(), logs.Current(), slog.LevelWarn)
			log.Warn("the store refuses the login; trying again until that is mended", "error", text.OfError(refusal), "longest", longest)
		}
		sig, mended := o.awaitLogin(cmd, signals, began.Add(longest))
		unsubscribe()
		switch {
		case sig != 0:
			return exitWith(statusSignalled + int(sig))
		case !mended:
			return fmt.Errorf("%w\n  leader has tried for %v. The job has not run here", refusal, longest)
		}
		o.job.waited = time.Since(began)
	}
}

// awaitLogin tries less and less often, since servers log each refusal. It returns the signal that has ended it, if any.
func (o *runOptions) awaitLogin(cmd *cobra.Command, signals <-chan os.Signal, until time.Time) (end syscall.Signal, mended bool) {
	wasAtTerminal := atTerminal()
	for pause := o.config.RetryInterval; time.Now().Before(until); {
		select {
		case sig := <-signals:
			if sig == syscall.SIGTERM || sig == syscall.SIGINT || sig == syscall.SIGQUIT || sig == syscall.SIGHUP && wasAtTerminal && terminalIsGone() {
				return sig.(syscall.Signal), false
			}
		case <-time.After(min(pause, time.Until(until))):
			o.rereadStore(cmd)
			if o.isLetIn() {
				return 0, true
			}
			pause = min(2*pause, o.config.LockTTL)
		}
	}
	return 0, false
}

// isLetIn reports whether the store answers, if only to name another mistake. A server may be away while its
// password is changed.
func (o *runOptions) isLetIn() bool {
	q := question{from: o.from, key: o.config.RedisKeyName}
	_, err := q.ask(context.Background(), 0)
	_, isMistake := errors.AsType[*leaderelection.ConfigurationError](err)
	return err == nil || isMistake && !stores.IsRefusedLogin(err)
}

// rereadStore takes the URL from the file of settings again, if it came from there. Other files with a login, such
// as .pgpass or a kubeconfig, are read whenever the store is opened.
func (o *runOptions) rereadStore(cmd *cobra.Command) {
	flags := cmd.Flags()
	setting, _, isOfFile := strings.Cut(originOf(flags.Lookup("store")), " in ")
	if !isOfFile {
		return
	}
	file, err := findConfigFile(flags.Lookup(configFlag))
	if err != nil { // somebody may be writing it
		return
	}
	if _, url, err := file.setting(flags.Lookup(setting)); err == nil && url != "" {
		o.from.URL = unquoted(url)
	}
}
