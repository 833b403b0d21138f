//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/postgresstore"
)

func TestF43InspectReportsALockedTable(t *testing.T) {
	t.Parallel()
	s := inOwnDatabase(t)
	unlock := lock(s, `LOCK TABLE leader_events`)
	defer unlock()
	_, err := s.Store.Inspect(t.Context(), s.Key, 1)
	if err == nil || !strings.Contains(err.Error(), "may be locked") {
		t.Errorf("got error %v, want one about a locked table", err)
	}
}

func TestInspectDoesNotMistakeAnOutageForALock(t *testing.T) {
	t.Parallel()
	config, err := pgx.ParseConfig("postgres://user@store.test/db?sslmode=disable")
	must.Succeed(t, err)
	outage := errors.New("no name server responds")
	var waited atomic.Bool
	config.LookupFunc = func(ctx context.Context, _ string) ([]string, error) {
		if !waited.Swap(true) {
			<-ctx.Done()
		}
		return nil, outage
	}
	db := stdlib.OpenDB(*config)
	defer db.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	_, err = postgresstore.New(db).Inspect(ctx, election, 1)
	if !errors.Is(err, outage) {
		t.Errorf("got error %v, want %v", err, outage)
	}
}
