package main

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/spf13/cobra"
)

// watchdogOptions say how a command or an application shows that it doesn't hang. The library does the rest, as for
// work that calls leaderelection.Progress.
type watchdogOptions struct {
	within time.Duration // the longest time without a sign of life; 0 if nobody watches
	check  string        // the URL whose answers are the signs; "" if a command sends them. It may hold a password
}

const (
	defaultWatchdog  = time.Minute // with --check
	shortestWatchdog = time.Second // a busy machine holds any process up for less
)

// triggered is the time of a sign that ends a term as stuck at once.
const triggered = time.Nanosecond

// watchdogFlags are about one command or application. Another leader that is started in there has its own.
var watchdogFlags = []string{"watchdog", "check", "on-stuck"}

func (w *watchdogOptions) addTo(cmd *cobra.Command, usage string) {
	cmd.Flags().DurationVar(&w.within, "watchdog", 0, usage)
	cmd.Flags().StringVar(&w.check, "check", "", "`URL` that answers below 400 while the work goes on; if it doesn't for as long as --watchdog, another instance leads")
}

// complete checks the flags, and fills in what depends on others.
func (w *watchdogOptions) complete() error {
	if w.within != 0 && w.within < shortestWatchdog {
		return fmt.Errorf("--watchdog %v: use at least %v, and several times the longest step of the work", w.within, shortestWatchdog)
	}
	if w.check == "" {
		return nil
	}
	w.check = unquoted(w.check)
	if at, err := url.Parse(w.check); err != nil || at.Hostname() == "" || at.Scheme != "http" && at.Scheme != "https" {
		return errors.New("--check takes a URL, such as http://127.0.0.1:8080/healthz. For other checks, see docs/hangs.md")
	}
	if w.within == 0 {
		w.within = defaultWatchdog
	}
	return nil
}
