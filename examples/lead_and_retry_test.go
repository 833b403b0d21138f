package examples_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/examples"
	"example.com/leaderelection/memstore"
)

func failsAfter(delay time.Duration) workFunc {
	return func(context.Context) error {
		time.Sleep(delay)
		return errWork
	}
}

func TestLeadAndRetryStopsLikeLead(t *testing.T) { testStopsLikeLead(t, examples.LeadAndRetry) }

func TestLeadAndRetryBacksOffWhenAllInstancesFail(t *testing.T) {
	for _, delay := range []time.Duration{0, 3 * time.Second} {
		inFakeTime(t, func(t *testing.T) {
			store := memstore.New()
			first := startInFakeTime(t, store, examples.LeadAndRetry, failsAfter(delay))
			second := startInFakeTime(t, store, examples.LeadAndRetry, failsAfter(delay))
			time.Sleep(10 * time.Minute)
			for _, r := range []*replica{first, second} {
				if got := r.terms.Load(); got < 3 || got > 25 {
					t.Errorf("failing after %v: got %d attempts in ten minutes, want 3 to 25", delay, got)
				}
			}
		})
	}
}

func TestLeadAndRetryLimitsAndResetsItsBackoff(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		want := []int{0, 1, 2, 4, 8, 16, 30, 30, 1}
		var waits []int
		ended := time.Now()
		r := startInFakeTime(t, memstore.New(), examples.LeadAndRetry, func(ctx context.Context) error {
			waits = append(waits, int(time.Since(ended).Seconds()))
			switch len(waits) {
			case len(want):
				return idleWork(ctx)
			case len(want) - 1:
				time.Sleep(6 * time.Minute)
			default:
				time.Sleep(2 * time.Minute)
			}
			ended = time.Now()
			return errWork
		})
		time.Sleep(time.Hour)
		r.cancel()
		r.expectResult(t, nil)
		// After failed terms, the election adds a wait that lets other hosts go first.
		if !slices.EqualFunc(waits, want, func(got, want int) bool { return got == want || got == want+1 }) {
			t.Errorf("got waits of %v seconds, want %v", waits, want)
		}
	})
}

func TestLeadAndRetryReturnsAPanic(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		r := startInFakeTime(t, memstore.New(), examples.LeadAndRetry, func(context.Context) error { panic(errWork) })
		r.expectResult(t, errWork)
	})
}

func TestLeadAndRetryReturnsADrainTimeoutAfterAFailure(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		r := startInFakeTime(t, memstore.New(), examples.LeadAndRetry, failsAfter(time.Second))
		r.OnLoseLeadership(func() { time.Sleep(time.Minute) })
		r.expectResult(t, leaderelection.ErrDrainTimeout, errWork)
	})
}
