//go:build unix

package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/bulk"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
	"example.com/leaderelection/sharding"
)

// distantSQL is an in-memory database that queues its reads as the SQL stores do.
type distantSQL struct {
	register.Register
	limiter sqlpool.Limiter
	hangsAt time.Time
}

func (d *distantSQL) Load(ctx context.Context, key string, by register.Requester) (register.Entry, error) {
	err := d.limiter.Do(ctx, func(ctx context.Context) error {
		if time.Now().After(d.hangsAt) {
			<-ctx.Done()
		} else {
			time.Sleep(400 * time.Millisecond)
		}
		return ctx.Err()
	})
	if err != nil {
		return register.Entry{}, err
	}
	return d.Register.Load(ctx, key, by)
}

// distantGroup is a store in a distantSQL, with a group of manyShards shards.
type distantGroup struct {
	contract.Store
	backend stores.Postgres
}

const manyShards = 1000

func newDistantGroup(t *testing.T, hangsAfter time.Duration) distantGroup {
	memory := memstore.NewRegister()
	member := contract.Candidate{Key: "ingest", ID: "a", TTL: time.Second, Sharding: contract.Sharding{Shards: manyShards}}
	_, err := register.New(memory).Acquire(t.Context(), contract.Bid{Candidate: member, Claim: rand.Text()})
	must.Succeed(t, err)
	return distantGroup{
		Store:   register.New(&distantSQL{Register: memory, hangsAt: time.Now().Add(hangsAfter)}),
		backend: stores.Postgres{DB: sqltest.Open(t, "pgx", "")}, // never connects
	}
}

func (g distantGroup) Backend() contract.Store { return g.backend }

func (distantGroup) Elections(context.Context) (names []string, _ error) {
	for n := range manyShards {
		names = append(names, sharding.Key("ingest", n))
	}
	return names, nil
}

func TestOnlyTheStoresTimeCountsTowardTimeouts(t *testing.T) {
	for name, command := range map[string]func(*testing.T, distantGroup) error{
		"list": func(t *testing.T, store distantGroup) error {
			list, err := listOf(t.Context(), store, new(readProgress))
			for _, status := range list.Elections {
				if err == nil && status.State != "vacant" {
					t.Fatalf("got status %+v, want a vacant election", status)
				}
			}
			return err
		},
		"pause --all-shards": func(t *testing.T, store distantGroup) error {
			cmd, a := &cobra.Command{}, adminFlags{timeout: time.Minute, allShards: true}
			cmd.SetContext(t.Context())
			cmd.SetOut(io.Discard)
			cmd.SetErr(io.Discard)
			a.key, a.output = "ingest", report.AsTable
			operator := leaderelection.Operator{Store: bulk.New(store, stores.Timeout), Key: a.key, Name: "alice"}
			return a.pauseAllShards(t.Context(), cmd, operator, time.Hour, false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				must.Succeed(t, command(t, newDistantGroup(t, time.Hour)))

				const hangsAfter = 20 * time.Second
				start := time.Now()
				err := command(t, newDistantGroup(t, hangsAfter))
				if took := time.Since(start) - hangsAfter; !errors.Is(err, context.DeadlineExceeded) || took > stores.Timeout+time.Second {
					t.Errorf("got error %v when the store had hung for %v, want a timeout after %v", err, took, stores.Timeout)
				}
			})
		})
	}
}

func TestOnlyASlowListShowsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var line strings.Builder
		var progress readProgress
		stop := progress.showOn(&line)
		time.Sleep(waitNoticeDelay - time.Millisecond)
		stop()
		if line.Len() > 0 {
			t.Errorf("a quick list showed %q, want nothing", &line)
		}
		stop = progress.showOn(&line)
		_, err := listOf(t.Context(), newDistantGroup(t, time.Hour), &progress)
		stop()
		must.Succeed(t, err)
		if got, want := line.String(), "reading elections: 500 of 1000"; !strings.Contains(got, want) || !strings.HasSuffix(got, clearLine) {
			t.Errorf("a slow list showed %q, want %q, and an empty line at the end", got, want)
		}
	})
}
