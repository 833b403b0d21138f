//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/listing"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
	"example.com/leaderelection/register"
	"example.com/leaderelection/storetest"
)

func eachDriver(t *testing.T, test func(t *testing.T, driver string)) {
	for _, driver := range []string{"pgx", "postgres"} {
		t.Run(driver, func(t *testing.T) { test(t, driver) })
	}
}

// Not parallel, because other tests on the shared server can change the versions that it reads.
func TestRegister(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		url := electorURL(sharedServerURL(t))
		db := open(t, driver, url)
		listen := pgxlisten.To(url)
		if driver == "pgx" {
			listen = pgxlisten.On(db)
		}
		open := func(*testing.T) register.Register { return postgresstore.NewRegister(db, listen) }
		storetest.RunRegister(t, open)
		storetest.KeepsUnknownFields(t, open)
		storecases.HoldsLargestRecord(t, open(t))
		storecases.LimitsRecords(t, open(t), func(key string, n int) {
			const pad = `UPDATE leader_elections SET record = overlay(record::text PLACING repeat(' ', $2) FROM 2 FOR 0)::json WHERE key = $1`
			_, err := db.ExecContext(t.Context(), pad, key, n)
			must.Succeed(t, err)
		})
	})
}

func TestRefusedTryLeadIsNotListed(t *testing.T) {
	t.Parallel()
	url := electorURL(sharedServerURL(t))
	storecases.RefusedTryLeadIsNotListed(t, postgresstore.New(open(t, "pgx", url), pgxlisten.To(url)))
}

func TestConformance(t *testing.T) {
	url := electorURL(sharedServerURL(t))
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		t.Parallel()
		db := open(t, driver, url)
		storetest.Run(t, func(*testing.T) contract.Store { return postgresstore.New(db, pgxlisten.To(url)) })
	})
}

func TestSurvivesLoss(t *testing.T) {
	t.Parallel()
	db := inOwnDatabase(t).DB
	storetest.SurvivesLoss(t, func(*testing.T) contract.Store { return postgresstore.New(db) }, func(t *testing.T, _ string) {
		execute(t, db, `TRUNCATE leader_elections, leader_terms`)
	})
}

// pooler starts a pgbouncer in front of the shared server and returns its URL.
func pooler(t *testing.T) (url string) {
	t.Helper()
	sharedServerURL(t)
	return shared.Pooler(t)
}

func TestConformanceThroughPgbouncer(t *testing.T) {
	url := pooler(t)
	t.Parallel()
	for driver, setting := range map[string]string{"pgx": "&default_query_exec_mode=exec", "postgres": "&binary_parameters=yes"} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			db := open(t, driver, url+setting)
			storetest.Run(t, func(*testing.T) contract.Store { return postgresstore.New(db, pgxlisten.To(sharedServerURL(t))) })
		})
	}
}

// pgbouncer does not forward notifications, so the Store must report a warning.
func TestF21ListeningThroughPgbouncerCausesAWarning(t *testing.T) {
	url := pooler(t) + "&default_query_exec_mode=exec"
	s := newFixture(t)
	s.Acquire(time.Hour)
	store := postgresstore.New(open(t, "pgx", url), pgxlisten.To(url))
	store.Watch(t.Context(), s.Key, "follower")
	await.That(t, "a warning", func() bool {
		state, err := store.Acquire(t.Context(), contract.Bid{Candidate: contract.Candidate{Key: s.Key, ID: "follower", TTL: sqltest.TTL, Retry: sqltest.TTL}, Claim: "claim"})
		must.Succeed(t, err)
		return strings.Contains(state.Warning, "pgbouncer")
	})
}

// Others find a listening candidate by its application_name. If a pooler changes that, the candidate
// must count as polling only, or it could not be named as a successor.
func TestF21RenamedListenerCountsAsPollingOnly(t *testing.T) {
	t.Parallel()
	url := sharedServerURL(t)
	for name, options := range map[string]func(*testing.T) []postgresstore.Option{
		"simulated": func(*testing.T) []postgresstore.Option {
			return []postgresstore.Option{pgxlisten.To(url), postgresstore.RenameListener}
		},
		"pgbouncer": func(t *testing.T) []postgresstore.Option {
			return []postgresstore.Option{pgxlisten.To(shared.Pooler(t, "pool_mode = session", "application_name_add_host = 1"))}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newFixture(t)
			s.Acquire(time.Hour)
			follower := postgresstore.New(s.DB, options(t)...)
			follower.Watch(t.Context(), s.Key, "b")
			await.That(t, "polling only, with a warning about application_name", func() bool {
				state, err := follower.Acquire(t.Context(), contract.Bid{Candidate: contract.Candidate{Key: s.Key, ID: "b", TTL: time.Hour, Retry: time.Minute}, Claim: "claim"})
				must.Succeed(t, err)
				return state.Polling && strings.Contains(state.Warning, "application_name")
			})
			await.Success(t, "a step-down to that candidate", func() error {
				_, err := s.Store.Administer(t.Context(), s.Key, contract.AdminRequest{Kind: contract.RequestStepDown, To: "b"})
				return err
			})
		})
	}
}

// A driver that prepares statements eventually fails through pgbouncer.
func TestF18PreparedStatementsThroughPgbouncer(t *testing.T) {
	url := pooler(t)
	for driver, remedy := range map[string]string{"pgx": "default_query_exec_mode=exec", "postgres": "binary_parameters=yes"} {
		t.Run(driver, func(t *testing.T) {
			db := open(t, driver, url)
			failed := make(chan error, 1)
			for range 8 { // opens several connections
				go func() {
					store := postgresstore.New(db)
					for t.Context().Err() == nil {
						_, err := store.Read(t.Context(), contract.Candidate{Key: "jobs"})
						if err == nil { // with only one statement, every connection would happen to have the right one prepared
							_, err = store.Elections(t.Context())
						}
						if err != nil {
							select {
							case failed <- err:
							default:
							}
						}
					}
				}()
			}
			last, late := error(nil), time.After(waitTimeout)
			for configuration := (*contract.ConfigurationError)(nil); !errors.As(last, &configuration) || !strings.Contains(last.Error(), remedy); {
				select {
				case last = <-failed:
				case <-late:
					t.Fatalf("got no ConfigurationError that recommends %s; the last error was %v", remedy, last)
				}
			}
		})
	}
}

func TestStopsGrowing(t *testing.T) {
	t.Parallel()
	db := open(t, "pgx", sharedServerURL(t))
	storecases.StopsGrowing(t, postgresstore.NewRegister(db, pgxlisten.On(db)), 1000)
}

// Without wake-ups, the end of a watch removes the candidate in the background. That usually wins
// the race against the exit, so TestStoppedInstancesLeave rarely notices a stop that does not wait.
func TestStopWaitsForTheRemovalByAWatch(t *testing.T) {
	url := electorURL(sharedServerURL(t))
	t.Parallel()
	var entries listing.Listing
	ctx, cancel := context.WithCancel(context.WithValue(t.Context(), listing.Key{}, &entries))
	postgresstore.New(open(t, "pgx", url)).Watch(ctx, t.Name(), "a")
	if entries.IsEmpty() {
		t.Error("a stop would not wait for the watch")
	}
	cancel()
	must.Succeed(t, entries.Remove(t.Context()))
}

func TestStoppedInstancesLeave(t *testing.T) {
	url := electorURL(sharedServerURL(t))
	t.Parallel()
	for name, opts := range map[string][]postgresstore.Option{"polling": nil, "listening": {pgxlisten.To(url)}} {
		t.Run(name, func(t *testing.T) {
			storecases.StoppedInstancesLeave(t, func() (contract.Store, func()) {
				db := open(t, "pgx", url)
				return postgresstore.New(db, opts...), func() { _ = db.Close() }
			})
		})
	}
}
