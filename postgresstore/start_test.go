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

func TestPollingCandidateCanBeNamedSuccessorUntilItStops(t *testing.T) {
	t.Parallel()
	s := inOwnDatabase(t)
	s.Acquire(time.Hour)
	store := postgresstore.New(s.DB)
	watching, stop := context.WithCancel(t.Context())
	defer stop()
	store.Watch(watching, s.Key, "successor")
	_, err := store.Acquire(t.Context(), contract.Bid{Candidate: contract.Candidate{Key: s.Key, ID: "successor", TTL: sqltest.TTL, Retry: time.Hour}, Claim: "claim"})
	must.Succeed(t, err)
	stepDownTo := func(id string) error {
		_, err := store.Administer(t.Context(), s.Key, contract.AdminRequest{To: id})
		return err
	}
	must.Succeed(t, stepDownTo("successor"))
	must.Be(t, stepDownTo("nobody"), contract.ErrNotCandidate)
	stop()
	await.That(t, "the candidate to leave the member list", func() bool { return errors.Is(stepDownTo("successor"), contract.ErrNotCandidate) })
}

// The driver tries each host with and without TLS, and returns all of the errors together.
func TestF18StartDuringAFailoverWaits(t *testing.T) {
	t.Parallel()
	url := strings.Replace(newDatabase(t), "sslmode=disable", "sslmode=prefer", 1)
	execute(t, open(t, "pgx", url), postgresstore.Schema)
	db := open(t, "pgx", url+"&default_transaction_read_only=on&target_session_attrs=read-write")
	must.Succeed(t, postgresstore.CreateTables(t.Context(), db))
	_, err := postgresstore.New(db).Read(t.Context(), contract.Candidate{Key: election})
	if _, permanent := errors.AsType[*contract.ConfigurationError](err); err == nil || permanent {
		t.Errorf("while no server accepts writes: got error %v, want a transient error", err)
	}
	_, err = postgresstore.New(open(t, "pgx", strings.Replace(url, "postgres@", "nobody@", 1))).Read(t.Context(), contract.Candidate{Key: election})
	if configErr, _ := errors.AsType[*contract.ConfigurationError](err); configErr == nil || !strings.Contains(configErr.Problem, "rejected the user") {
		t.Errorf("as a nonexistent user: got error %v, want a ConfigurationError about the user", err)
	}
}

func TestCreateTablesSucceedsIfTablesExist(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	owner, user := open(t, "pgx", url), open(t, "postgres", electorURL(url))
	execute(t, owner, `REVOKE CREATE ON SCHEMA public FROM PUBLIC`) // the default since PostgreSQL 15
	if err := postgresstore.CreateTables(t.Context(), user); err == nil || !strings.Contains(err.Error(), "lacks the privilege to create") {
		t.Errorf("CreateTables as an unprivileged user returned %v, want an error about the missing privilege", err)
	}
	must.Succeed(t, postgresstore.CreateTables(t.Context(), owner))
	execute(t, owner, `DROP TABLE leader_terms`)
	must.Succeed(t, postgresstore.CreateTables(t.Context(), owner))
	execute(t, owner, postgresstore.Grants("The Elector"))
	must.Succeed(t, postgresstore.CreateTables(t.Context(), user))
	must.Succeed(t, postgresstore.CreateTables(t.Context(), open(t, "pgx", url+"&default_transaction_read_only=on")))
}

// Any user can hold an advisory lock, and could block Schema with it.
func TestSchemaTakesNoLockIfTheTablesExist(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	both := []string{postgresstore.SchemaIn("Elections"), postgresstore.Schema}
	execute(t, open(t, "pgx", url), both...)
	execute(t, openSingleConn(t, electorURL(url)), `SELECT pg_advisory_lock(5077013420151217)`)
	shortLockTimeout := open(t, "pgx", url+"&lock_timeout=10")
	execute(t, shortLockTimeout, both...)
	if _, err := shortLockTimeout.ExecContext(t.Context(), postgresstore.SchemaIn("new")); err == nil {
		t.Error("creating new tables succeeded while the advisory lock is held, want a lock timeout")
	}
}

func TestLargeCompressedEventsAreSkipped(t *testing.T) {
	t.Parallel()
	s := inOwnDatabase(t)
	s.Acquire(time.Hour)
	execute(t, s.DB, `INSERT INTO leader_events (key, at, event) SELECT '`+s.Key+`', now(), json_build_object('Kind', 'pause', 'By', repeat('x', size))
		FROM unnest(ARRAY[3000, 200000, 7000000]) AS size`)
	found, err := postgresstore.New(s.DB).Inspect(t.Context(), s.Key, 10)
	if err != nil || len(found.AdminRequests) != 1 {
		t.Errorf("got %d admin requests and error %v, want only the small one", len(found.AdminRequests), err)
	}
}
