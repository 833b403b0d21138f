//go:build unix

package run

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

func TestManualSaysWhichOutageALeaseSurvives(t *testing.T) {
	section := docexample.Section(t, "../../../../docs/reference/settings.md", "## Surviving an outage")
	rule := regexp.MustCompile(`when (\d+)% of .LockTTL. .* is (\d+)% under .*, and (\d+)% with .--after.* by one heartbeat`)
	shares := rule.FindStringSubmatch(section)
	if shares == nil {
		t.Fatalf("got the section\n%s\nwant a rule that matches %s", section, rule)
	}
	for _, ttl := range []time.Duration{10 * time.Second, 30 * time.Second, time.Minute, 10 * time.Minute} {
		for name, test := range map[string]struct {
			share  string
			leader outageLeader
		}{
			"Go":             {share: shares[1], leader: outageLeader{config: leaderelection.Config{LockTTL: ttl}}},
			"leader":         {share: shares[2], leader: commandLeader(t, "--ttl", ttl.String())},
			"leader --after": {share: shares[3], leader: commandLeader(t, "--ttl", ttl.String(), "--after", "true")},
		} {
			t.Run(fmt.Sprint(name, ", ", ttl), func(t *testing.T) {
				percent, err := strconv.Atoi(test.share)
				must.Succeed(t, err)
				limit := ttl*time.Duration(percent)/100 - leaderelection.DefaultHeartbeatInterval
				const tolerance = 100 * time.Millisecond
				for _, isSilent := range []bool{false, true} {
					for outage, want := range map[time.Duration]bool{limit - tolerance: true, limit + tolerance: false} {
						if got := test.leader.survives(t, outage, isSilent); got != want {
							t.Errorf("outage of %v, silent = %t: got survived = %t, want %t", outage, isSilent, got, want)
						}
					}
				}
			})
		}
	}
}

// outageLeader is the configuration of a leader whose store fails.
type outageLeader struct {
	config  leaderelection.Config
	options []leaderelection.Option
}

// commandLeader returns the configuration that "leader run" derives from the flags.
func commandLeader(t *testing.T, flags ...string) outageLeader {
	var o runOptions
	cmd := &cobra.Command{}
	o.AddTo(cmd, "")
	o.after.addTo(cmd)
	must.Succeed(t, cmd.ParseFlags(append(flags, "--key", "reports")))
	must.Succeed(t, o.Complete())
	must.Succeed(t, o.after.complete(cmd, o.Config().LockTTL))
	return outageLeader{config: o.Config(), options: newRunner(&o).setup().Options}
}

// survives reports whether the leader keeps its term through an outage in fake time.
func (l outageLeader) survives(t *testing.T, outage time.Duration, isSilent bool) (survived bool) {
	synctest.Test(t, func(t *testing.T) {
		store := &outageStore{Store: memstore.New(), outage: outage, isSilent: isSilent}
		quiet := leaderelection.WithLogger(slog.New(slog.DiscardHandler))
		election, err := leaderelection.New(store, &l.config, append(l.options, quiet)...)
		must.Succeed(t, err)
		term, err := leaderelection.Acquire(t.Context(), election)
		must.Succeed(t, err)
		time.Sleep(2 * l.config.LockTTL)
		survived = term.Context().Err() == nil
		_ = term.Release() // it fails if the lease was lost
	})
	return survived
}

// outageStore has an outage that starts at the worst time, which is just as a renewal is due.
type outageStore struct {
	contract.Store
	outage   time.Duration
	isSilent bool // requests get no response instead of an error

	renewals atomic.Int64
	isDown   atomic.Bool
}

func (s *outageStore) Renew(ctx context.Context, lease contract.Lease) (contract.State, error) {
	count := s.renewals.Add(1)
	if count == 2 { // the first renewal is early, because of its jitter
		s.isDown.Store(true)
		time.AfterFunc(s.outage, func() { s.isDown.Store(false) })
	}
	if !s.isDown.Load() {
		return s.Store.Renew(ctx, lease)
	}
	if s.isSilent {
		<-ctx.Done()
	}
	return contract.State{}, errors.New("the store is unavailable")
}
