package leaderelection_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/memstore"
)

// loggedErrors returns the attribute "error" of all warnings.
func (c *candidate) loggedErrors() (texts []string) {
	for _, record := range c.logs.read() {
		record.Attrs(func(a slog.Attr) bool {
			if a.Key == "error" && record.Level == slog.LevelWarn {
				texts = append(texts, a.Value.String())
			}
			return true
		})
	}
	return texts
}

func TestStoreErrorIsLoggedAgainWhenItsCauseChanges(t *testing.T) {
	type phase struct {
		err   error
		lasts time.Duration
	}
	var (
		shutdown   = postgreSQLError("terminating connection due to administrator command")
		readOnly   = postgreSQLError("cannot execute UPDATE in a read-only transaction")
		diagnosed  = &leaderelection.ConfigurationError{Problem: "this is not Redis", Remedy: "check the port", Err: errBroken}
		firstPort  = errors.New("read udp 10.0.0.1:40001->10.0.0.2:53: no route to host")
		secondPort = errors.New("read udp [fd00::1]:40002->[fd00::2]:53: no route to host")
	)
	const brief, long = 10 * time.Second, 5 * time.Minute
	many := make([]phase, 0, 20)
	var firstOfMany []error
	for n := range cap(many) {
		many = append(many, phase{errors.New(strings.Repeat("x", n+1)), brief})
		if n < 8 {
			firstOfMany = append(firstOfMany, many[n].err)
		}
	}
	for name, test := range map[string]struct {
		phases []phase
		want   []error
	}{
		"one refusal follows another":   {[]phase{{shutdown, brief}, {readOnly, brief}}, []error{shutdown, readOnly}},
		"the store diagnoses the error": {[]phase{{errBroken, brief}, {diagnosed, brief}}, []error{errBroken, diagnosed}},
		"only addresses differ":         {[]phase{{firstPort, brief}, {secondPort, long}}, []error{firstPort}},
		"only the context differs":      {[]phase{{errBroken, brief}, {fmt.Errorf("write: %w", errBroken), long}}, []error{errBroken}},
		"all are timeouts": {
			[]phase{{os.ErrDeadlineExceeded, brief}, {context.DeadlineExceeded, brief}, {leaderelection.ErrStoreStalled, long}},
			[]error{os.ErrDeadlineExceeded},
		},
		"system errors differ": {
			[]phase{{syscall.ECONNRESET, brief}, {syscall.ECONNREFUSED, brief}}, []error{syscall.ECONNRESET, syscall.ECONNREFUSED},
		},
		"causes alternate": {
			slices.Repeat([]phase{{readOnly, brief}, {errBroken, brief}}, 20), []error{readOnly, errBroken},
		},
		"an earlier cause returns and lasts": {
			[]phase{{readOnly, brief}, {errBroken, brief}, {readOnly, long}}, []error{readOnly, errBroken, readOnly},
		},
		"many causes, and the last one lasts": {append(many, phase{readOnly, long}), append(firstOfMany, readOnly)},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			_, _, follower := leaderAndFollower(t)
			for _, p := range test.phases {
				follower.link.breaks(failing(p.err), everything...)
				pass(p.lasts)
			}
			var want []string
			for _, err := range test.want {
				want = append(want, err.Error())
			}
			if got := follower.loggedErrors(); !slices.Equal(got, want) {
				t.Errorf("logged errors: got %q, want %q", got, want)
			}
		})
	}
}

func TestLeaderLogsEachCauseOfFailedRenewals(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		c.link.next(renew, failing(errBroken), failing(errBroken), failing(errLoading), failing(errLoading))
		pass(ttl)
		if got, want := c.loggedErrors(), []string{errBroken.Error(), errLoading.Error()}; !slices.Equal(got, want) {
			t.Errorf("logged errors: got %q, want %q", got, want)
		}
	})
}

func TestLeavingTheElectionIsLoggedExceptForJobsAndShards(t *testing.T) {
	for name, test := range map[string]struct {
		run  func(*testing.T, *candidate)
		want int
	}{
		"Start": {func(t *testing.T, c *candidate) { c.start(t) }, 1},
		"Lead":  {func(t *testing.T, c *candidate) { c.lead(t, untilCancelled) }, 1},
		"Once":  {func(t *testing.T, c *candidate) { c.once(t, untilCancelled) }, 0},
		"a shard": {func(t *testing.T, c *candidate) {
			c.SetSharding(contract.Sharding{Of: "whole"})
			c.lead(t, untilCancelled)
		}, 0},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a")
			test.run(t, c)
			c.cancel()
			synctest.Wait()
			mustCount(t, test.want, "log records", c.logs.saying(slog.LevelInfo, "left the election"))
			mustCount(t, 0, "errors in the log", c.logs.at(slog.LevelError))
		})
	}
}
