package redisstore_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

// BenchmarkCalls makes a bare round trip to the same server before each call, as a baseline.
func BenchmarkCalls(b *testing.B) {
	t := newFixture(b)
	leader := t.withoutQuarantine().candidate("leader", time.Hour).win()
	rival := t.candidate("rival", time.Hour)
	expectVerdict := func(want contract.Verdict) func(contract.State, error) error {
		return func(state contract.State, err error) error {
			if err == nil && state.Verdict != want {
				return fmt.Errorf("got verdict %v, want %v", state.Verdict, want)
			}
			return err
		}
	}
	repeat := func(call func(context.Context) error) func(*testing.B) {
		return func(b *testing.B) {
			ctx, cancel := context.WithTimeout(b.Context(), time.Hour) // the client must set a deadline, as it does in an election
			defer cancel()
			b.ReportAllocs()
			for b.Loop() {
				if err := call(ctx); err != nil {
					b.Fatal(err)
				}
			}
		}
	}
	for name, call := range map[string]func(context.Context) error{
		"Renew": func(ctx context.Context) error {
			return expectVerdict(contract.Granted)(leader.store.Renew(ctx, leader.held))
		},
		"RefusedAcquire": func(ctx context.Context) error { return expectVerdict(contract.Held)(rival.bidFunc(newClaim())(ctx)) },
		"Announce":       func(ctx context.Context) error { return leader.store.Announce(ctx, leader.held, leader.held.Since) },
		"Read":           func(ctx context.Context) error { return expectVerdict(contract.Held)(rival.store.Read(ctx, rival.who)) },
	} {
		b.Run("Ping", repeat(func(ctx context.Context) error { return t.admin.Ping(ctx).Err() }))
		b.Run(name, repeat(call))
	}
}
