//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
)

func TestWithoutWakeUpsACandidateCanBeNamedUntilItStops(t *testing.T) {
	t.Parallel()
	s := inOwnDatabase(t)
	s.Take(time.Hour)
	store := postgresstore.New(s.DB)
	watching, stop := context.WithCancel(t.Context())
	defer stop()
	store.Watch(watching, s.Key, "heir")
	_, err := store.Acquire(t.Context(), contract.Bid{Candidate: contract.Candidate{Key: s.Key, ID: "heir", TTL: sqltest.TTL, Retry: time.Hour}, Claim: "claim"})
	must.Succeed(t, err)
	names := func(id string) error {
		_, err := store.Steer(t.Context(), s.Key, contract.Order{To: id})
		return err
	}
	must.Succeed(t, names("heir"))
	must.Be(t, names("nobody"), contract.ErrNotCandidate)
	stop()
	await.That(t, "that it has left", func() bool { return errors.Is(names("heir"), contract.ErrNotCandidate) })
}

// The driver tries with and without TLS, and at each host. It lists all errors.
func TestF18StartDuringAFailoverWaits(t *testing.T) {
	t.Parallel()
	url := strings.Replace(newDatabase(t), "sslmode=disable", "sslmode=prefer", 1)
	execute(t, open(t, "pgx", url), postgresstore.Schema)
	db := open(t, "pgx", url+"&default_transaction_read_only=on&target_session_attrs=read-write")
	must.Succeed(t, postgresstore.CreateTables(t.Context(), db))
	_, err := postgresstore.New(db).Read(t.Context(), contract.Candidate{Key: election})
	if _, permanent := errors.AsType[*contract.ConfigurationError](err); err == nil || permanent {
		t.Errorf("while no server takes writes: %v, want an outage", err)
	}
	_, err = postgresstore.New(open(t, "pgx", strings.Replace(url, "postgres@", "nobody@", 1))).Read(t.Context(), contract.Candidate{Key: election})
	if mistake, _ := errors.AsType[*contract.ConfigurationError](err); mistake == nil || !strings.Contains(mistake.Problem, "rejected the user") {
		t.Errorf("as a user who doesn't exist: %v", err)
	}
}

func TestCreateTablesSucceedsIfTablesExist(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	owner, user := open(t, "pgx", url), open(t, "postgres", elector(url))
	execute(t, owner, `REVOKE CREATE ON SCHEMA public FROM PUBLIC`) // as since PostgreSQL 15
	if err := postgresstore.CreateTables(t.Context(), user); err == nil || !strings.Contains(err.Error(), "lacks the privilege to create") {
		t.Errorf("without tables: %v", err)
	}
	must.Succeed(t, postgresstore.CreateTables(t.Context(), owner))
	execute(t, owner, `DROP TABLE leader_terms`)
	must.Succeed(t, postgresstore.CreateTables(t.Context(), owner))
	execute(t, owner, postgresstore.Grants("The Elector"))
	must.Succeed(t, postgresstore.CreateTables(t.Context(), user))
	must.Succeed(t, postgresstore.CreateTables(t.Context(), open(t, "pgx", url+"&default_transaction_read_only=on")))
}

// Any user can hold an advisory lock, and could block Schema with it.
func TestSchemaTakesNoLockIfTheTablesAreThere(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	both := []string{postgresstore.SchemaIn("Elections"), postgresstore.Schema}
	execute(t, open(t, "pgx", url), both...)
	execute(t, single(t, elector(url)), `SELECT pg_advisory_lock(5077013420151217)`)
	impatient := open(t, "pgx", url+"&lock_timeout=10")
	execute(t, impatient, both...)
	if _, err := impatient.ExecContext(t.Context(), postgresstore.SchemaIn("new")); err == nil {
		t.Error("new tables are created without the lock")
	}
}

func TestLargeCompressedEventsAreSkipped(t *testing.T) {
	t.Parallel()
	s := inOwnDatabase(t)
	s.Take(time.Hour)
	execute(t, s.DB, `INSERT INTO leader_events (key, at, event) SELECT '`+s.Key+`', now(), json_build_object('Kind', 'pause', 'By', repeat('x', size))
		FROM unnest(ARRAY[3000, 200000, 7000000]) AS size`)
	found, err := postgresstore.New(s.DB).Inspect(t.Context(), s.Key, 10)
	if err != nil || len(found.Orders) != 1 {
		t.Errorf("%d orders, %v; want the small one", len(found.Orders), err)
	}
}
