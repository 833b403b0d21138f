package rueidisstore

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

// The address of a managed Redis moves to another server. The old server rejects writes, but
// rueidis would stay connected to it.
func TestF13AddressMovesToTheNewPrimary(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		options rueidis.ClientOption
		acks    int
	}{
		"four connections":         {options: rueidis.ClientOption{PipelineMultiplex: 2}},
		"ConnLifetime":             {options: rueidis.ClientOption{ConnLifetime: time.Hour}},
		"AlwaysPipelining":         {options: rueidis.ClientOption{AlwaysPipelining: true}},
		"no pipelining":            {options: rueidis.ClientOption{DisableAutoPipelining: true}},
		"no pipelining, with acks": {options: rueidis.ClientOption{DisableAutoPipelining: true}, acks: 1},
		"with acks":                {acks: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			before := redistest.Start(t, redistest.WithConfig("repl-diskless-sync-delay", "0"))
			after := redistest.Start(t)
			var target atomic.Value
			target.Store(before.Addr())
			options := test.options
			options.InitAddress = []string{before.Addr()}
			options.DialCtxFn = func(ctx context.Context, _ string, dialer *net.Dialer, _ *tls.Config) (net.Conn, error) {
				return dialer.DialContext(ctx, "tcp", target.Load().(string))
			}
			before.PermitUser("default", "-quit")
			after.Follow(before)
			renew := acquireLease(t, New(connect(t, options), WithReplicaAcks(test.acks)))
			await.Success(t, "the lease to reach the replica", func() error {
				return errors.Join(renew(), after.Client(t).Get(t.Context(), "jobs").Err())
			})
			for range 40 { // opens all shared connections, as in a long-running program
				await.Success(t, "a renewal", renew)
			}
			after.Promote()
			before.Follow(after)
			await.That(t, "a renewal to fail with READONLY", func() bool {
				err := renew()
				return err != nil && strings.Contains(err.Error(), "READONLY")
			})

			target.Store(after.Addr())
			await.Success(t, "a renewal at the new primary", renew)
			if test.acks == 0 { // otherwise renewals don't use the shared connections
				await.That(t, "all connections to leave the old primary", func() bool {
					return renew() == nil && !strings.Contains(before.Clients(), "cmd=eval")
				})
			}
		})
	}
}

// The program's reads and subscriptions still work on a replica.
func TestSharedConnectionStaysOpenUntilTheAddressMoves(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	client := connect(t, rueidis.ClientOption{
		InitAddress: []string{server.Addr()}, PipelineMultiplex: -1, ConnWriteTimeout: time.Hour,
	})
	connectionID := func() int64 {
		id, err := client.Do(t.Context(), client.B().ClientId().Build()).AsInt64()
		must.Succeed(t, err)
		return id
	}
	renew := acquireLease(t, New(client))
	server.Follow(redistest.Start(t, redistest.WithConfig("repl-diskless-sync-delay", "0")))
	want := connectionID()
	await.That(t, "a renewal to fail with READONLY", func() bool {
		err := renew()
		return err != nil && strings.Contains(err.Error(), "READONLY")
	})
	if got := connectionID(); got != want {
		t.Errorf("the program uses connection %d, want it to keep connection %d", got, want)
	}
}
