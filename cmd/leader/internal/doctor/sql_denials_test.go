//go:build unix

package doctor

import (
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
)

func TestWhatPostgresHidesFromAViewerIsReported(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	admin := sqltest.Open(t, "pgx", server.URL())
	sqltest.Execute(t, admin, postgresstore.Schema)
	sqltest.Execute(t, admin, "CREATE USER viewer; GRANT SELECT ON ALL TABLES IN SCHEMA public TO viewer")
	examineAs := func(user string) findings {
		location := stores.Location{URL: "postgres://" + user + "@" + server.Addr() + "/postgres?sslmode=disable"}
		open := func() (Store, func(), error) {
			store, err := location.Open()
			return store, store.Close, err
		}
		return examineWith(t, Options{Open: open, Config: config()}, ignoreProgress)
	}

	const unknownLock = "cannot rule out a lock"
	examineAs("viewer").expect("election", OK, unknownLock)

	sqltest.Execute(t, admin, "ALTER TABLE leader_elections ENABLE ROW LEVEL SECURITY")
	examineAs("viewer").expect("election", OK, "row-level security", "hides the election")
	if got := examineAs("postgres").of["election"]; got.Status != OK || strings.Contains(got.Found, unknownLock) {
		t.Errorf("the tables' owner got %s: %s, want OK without a reservation", got.Status, got.Found)
	}
}
