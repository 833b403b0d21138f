//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

// clients are the supported ways to make a *sql.DB.
var clients = map[string]func(t *testing.T, url string) *sql.DB{
	"pgx":    func(t *testing.T, url string) *sql.DB { return open(t, "pgx", url) },
	"lib/pq": func(t *testing.T, url string) *sql.DB { return open(t, "postgres", url) },
	"pgxpool": func(t *testing.T, url string) *sql.DB {
		pool, err := pgxpool.New(t.Context(), url)
		must.Succeed(t, err)
		db := stdlib.OpenDBFromPool(pool)
		t.Cleanup(func() { _ = db.Close(); pool.Close() })
		return db
	},
}

// setReadOnly does what docs/stores/postgres.md advises before a switchover. Connections stay open.
func setReadOnly(t *testing.T, server *postgrestest.Server) {
	t.Helper()
	admin := open(t, "pgx", server.URL())
	execute(t, admin, `ALTER SYSTEM SET default_transaction_read_only = on`, `SELECT pg_reload_conf()`)
	await.That(t, "read-only mode", func() bool {
		return sqltest.QueryInt(t, admin, `SELECT current_setting('transaction_read_only')::bool::int`) == 1
	})
}

// bid makes a follower's bid, which always writes to the member list, and returns its error.
func bid(s fixture, id string) error {
	_, err := s.Store.Acquire(s.Context(), contract.Bid{Candidate: contract.Candidate{Key: s.Key, ID: id, TTL: time.Microsecond}, Claim: "claim"})
	return err
}

// The old primary stays up in read-only mode, and the DNS name still resolves to it for a while.
func TestF13BlueGreenSwitchover(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	blue := startServer(t)
	name := servertest.NewProxy(t, blue.Addr())
	url := postgrestest.URL(name.Addr())
	type instances struct {
		leader, follower, viewer fixture
		lease                    contract.Lease
	}
	all := map[string]instances{}
	for client, connect := range clients {
		i := instances{
			leader:   newFixtureOn(t, connect(t, url), client).AfterQuarantine(),
			follower: newFixtureOn(t, connect(t, url), client, pgxlisten.To(url)),
			viewer:   newFixtureOn(t, connect(t, url), client),
		}
		i.lease = i.leader.Acquire(time.Hour)
		i.follower.Store.Watch(t.Context(), client, "follower")
		awaitListening(i.follower, "follower")
		if client != "pgxpool" { // pgxpool would need one failed attempt per connection to leave the old primary
			for _, s := range []fixture{i.leader, i.follower, i.viewer} {
				sqltest.Connections(s, "SELECT 1")
			}
		}
		_, err := i.viewer.Store.Read(t.Context(), i.lease.Candidate)
		must.Succeed(t, err)
		all[client] = i
	}
	green := blue.Backup(false)
	green.Restart()

	setReadOnly(t, blue)
	for client, i := range all {
		await.That(t, client+": the old primary to refuse a renewal", func() bool {
			_, err := i.leader.Store.Renew(t.Context(), i.lease)
			return isReadOnly(err)
		})
	}
	name.Redirect(green.Addr())

	want, err := postgresstore.New(open(t, "pgx", green.URL())).Read(t.Context(), contract.Candidate{Key: election})
	must.Succeed(t, err)
	for client, i := range all {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			i.follower.T = t
			await.Success(t, "a renewal", func() error {
				state, err := i.leader.Store.Renew(t.Context(), i.lease)
				if err == nil && state.Verdict != contract.Granted {
					t.Fatalf("Renew got %v, want granted", state.Verdict)
				}
				return err
			})
			await.Success(t, "a successful bid", func() error { return bid(i.follower, "follower") })
			awaitListening(i.follower, "follower")
			await.That(t, "the viewer to read at the new primary", func() bool {
				state, err := i.viewer.Store.Read(t.Context(), i.lease.Candidate)
				must.Succeed(t, err)
				return state.Location.Server == want.Location.Server
			})
		})
	}
}

// awaitListening waits until the server of s shows that the candidate is listening.
func awaitListening(s fixture, id string) {
	s.Helper()
	await.That(s, id+" to listen", func() bool {
		_ = bid(s, id) // a follower bids continually
		listening, err := postgresstore.NewRegister(s.DB).IsSubscribed(s.Context(), s.Key, id)
		return listening && err == nil
	})
}

func isReadOnly(err error) bool {
	var coded interface{ SQLState() string }
	return errors.As(err, &coded) && coded.SQLState() == "25006"
}

// openCountingLogins returns a pgx pool and a counter of its logins.
func openCountingLogins(t *testing.T, url string) (*sql.DB, *atomic.Int32) {
	t.Helper()
	config, err := pgx.ParseConfig(url)
	must.Succeed(t, err)
	logins := new(atomic.Int32)
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		logins.Add(1)
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	db := stdlib.OpenDB(*config)
	t.Cleanup(func() { _ = db.Close() })
	return db, logins
}

// Some managed databases become read-only when their disk is full. There is no failover then, so
// reconnecting does not help.
func TestF17ReadOnlyPrimaryGetsFewLogins(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	lease := newFixtureOn(t, open(t, "pgx", server.URL()), election).AfterQuarantine().Acquire(time.Hour)
	plain, plainLogins := openCountingLogins(t, server.URL())
	strict, strictLogins := openCountingLogins(t, server.URL()+"&target_session_attrs=read-write")
	must.Succeed(t, errors.Join(plain.Ping(), strict.Ping()))
	setReadOnly(t, server)

	expectFew := func(what string, logins *atomic.Int32, request func(n int)) {
		before, start := logins.Load(), time.Now()
		for n := range 100 {
			request(n)
		}
		if got, want := logins.Load()-before, 2+int32(time.Since(start).Seconds()); got > want {
			t.Errorf("100 %s caused %d logins, want at most %d", what, got, want)
		}
	}
	s := newFixtureOn(t, plain, election)
	expectFew("renewals", plainLogins, func(int) {
		if _, err := s.Store.Renew(t.Context(), lease); !isReadOnly(err) {
			t.Fatalf("Renew returned %v, want SQLSTATE 25006", err)
		}
	})
	expectFew("inspections", plainLogins, func(int) {
		if found, err := s.Store.Inspect(t.Context(), election, 1); err != nil || found.Leader == nil {
			t.Fatalf("Inspect = %+v, %v; want a leader", found, err)
		}
	})
	s = newFixtureOn(t, strict, election)
	expectFew("bids with target_session_attrs", strictLogins, func(n int) { _ = bid(s, fmt.Sprint(n)) })

	execute(t, plain, `ALTER SYSTEM RESET default_transaction_read_only`, `SELECT pg_reload_conf()`)
	await.Success(t, "a bid after the disk has room again", func() error { return bid(s, "follower") })
}

func TestViewerWithReadOnlySessionsKeepsItsConnections(t *testing.T) {
	t.Parallel()
	db, logins := openCountingLogins(t, sharedServerURL(t)+"&default_transaction_read_only=on")
	store := postgresstore.New(db)
	for range 2 {
		_, err := store.Read(t.Context(), contract.Candidate{Key: election})
		must.Succeed(t, err)
	}
	if got := logins.Load(); got != 1 {
		t.Errorf("got %d logins, want 1", got)
	}
}
