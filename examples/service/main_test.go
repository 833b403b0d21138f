package main

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/leaderelectiontest"
)

// These tests need no database. The fake decides who leads, and synctest makes sleeps instant.

func TestOnlyTheLeaderWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		election := leaderelectiontest.New()
		ctx, cancel := context.WithCancel(t.Context())
		var terms []int64
		result := make(chan error)
		go func() {
			result <- tickWhileLeading(ctx, election, func(ctx context.Context) error {
				term, _ := leaderelection.TermFromContext(ctx)
				terms = append(terms, term)
				return nil
			})
		}()

		time.Sleep(time.Minute)
		election.BecomeLeader()
		time.Sleep(2500 * time.Millisecond)
		election.LoseLeadership()
		time.Sleep(time.Minute)
		election.BecomeLeader()
		time.Sleep(500 * time.Millisecond)
		cancel()

		if err := <-result; err != nil {
			t.Errorf("got error %v after a shutdown, want nil", err)
		}
		if want := []int64{1, 1, 1, 2}; !slices.Equal(terms, want) {
			t.Errorf("got writes in terms %v, want %v", terms, want)
		}
	})
}

func TestFailedWriteIsRetriedUnlessTheTermIsStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		election := leaderelectiontest.New()
		election.BecomeLeader()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		writes := 0
		err := tickWhileLeading(ctx, election, func(context.Context) error {
			writes++
			if writes < 3 {
				return errors.New("connection refused")
			}
			return fence.ErrStale
		})
		if !errors.Is(err, fence.ErrStale) || writes != 3 {
			t.Errorf("got error %v after %d writes, want fence.ErrStale after 3", err, writes)
		}
	})
}

func TestShutdownDuringAWriteIsNotAnError(t *testing.T) {
	election := leaderelectiontest.New()
	election.BecomeLeader()
	ctx, shutDown := context.WithCancel(t.Context())
	defer shutDown()
	err := tickWhileLeading(ctx, election, func(ctx context.Context) error {
		shutDown()
		<-ctx.Done()
		return errors.New("connection closed")
	})
	if err != nil {
		t.Errorf("got error %v, want nil", err)
	}
}
