//go:build unix

package e2e

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/doctor"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// postgresWithElector starts a server whose user "elector" has only a candidate's privileges.
func postgresWithElector(t *testing.T) *postgrestest.Server {
	t.Helper()
	server := postgrestest.Start(t)
	createTables(t, server.URL(), "CREATE USER elector; "+call("schema", "--grant", "elector").stdout)
	return server
}

// poolsInFrontOf starts a pgbouncer with the given settings. Its pools "elections" and "template1"
// both stand for the server's database "postgres", whose real name selects another database. It
// returns pgbouncer's address.
func poolsInFrontOf(t *testing.T, server *postgrestest.Server, settings ...string) string {
	t.Helper()
	settings = append(settings, "[databases]")
	for alias, database := range map[string]string{"elections": "postgres", "template1": "postgres", "postgres": "template1"} {
		settings = append(settings, fmt.Sprintf("%s = host=127.0.0.1 port=%d user=elector dbname=%s", alias, server.Port, database))
	}
	pooler, err := url.Parse(server.Pooler(t, settings...))
	must.Succeed(t, err)
	return pooler.Host
}

// poolURL returns the URL that the manual advises for a pool in transaction mode.
func poolURL(pooler, pool, listen string) string {
	return "postgres://elector@" + pooler + "/" + pool + "?sslmode=disable&default_query_exec_mode=exec&listen=" + listen
}

// expectListenerCheck checks the doctor's finding about the listen parameter in storeURL, and
// that no other check has a worse status.
func expectListenerCheck(t *testing.T, storeURL, key string, status doctor.Status, found string) {
	t.Helper()
	var got doctor.Diagnosis
	isExpected := func(text string) bool {
		got = decode[doctor.Diagnosis](t, text, json.Unmarshal)
		last := got.Checks[len(got.Checks)-1]
		return got.Status == status && last.Status == status && strings.Contains(last.Found, found)
	}
	if !isExpected(runDoctor(t, storeURL, 0, isExpected, "--key", key, "-o", "json")) {
		t.Errorf("got the checks %+v, want %s and %q", got.Checks, status, found)
	}
}

func TestListenerFindsTheDatabaseOfANamedPool(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := postgresWithElector(t)
	pooler := poolsInFrontOf(t, server)
	admin := sqltest.Open(t, "pgx", server.URL())
	for name, storeURL := range map[string]string{
		"an unknown name":           poolURL(pooler, "elections", server.Addr()),
		"another database's name":   poolURL(pooler, "template1", server.Addr()),
		"a session pool of its own": poolURL(pooler, "elections", poolsInFrontOf(t, server, "pool_mode = session")),
	} {
		t.Run(name, func(t *testing.T) {
			startRun(t, storeURL, append([]string{"--key", name}, readLineCommand...)...).awaitLog("leading")
			startRun(t, storeURL, append([]string{"--key", name, "--id", "follower"}, readLineCommand...)...)
			await(t, "the follower to receive notifications", func() (listens bool) {
				const query = "SELECT count(*) > 0 FROM leader_candidates WHERE key = $1 AND id = 'follower' AND listener <> ''"
				must.Succeed(t, admin.QueryRowContext(t.Context(), query, name).Scan(&listens))
				return listens
			})
			expectListenerCheck(t, storeURL, name, doctor.OK, "a test notification reached")
		})
	}
}

func TestDoctorReportsAListenerThatDoesNotWork(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := postgresWithElector(t)
	expectListenerCheck(t, server.URL()+"&listen=127.0.0.1:1", "nightly", doctor.Warn, "the listener cannot connect")

	pooler := poolsInFrontOf(t, server)
	expectListenerCheck(t, poolURL(pooler, "elections", pooler), "nightly", doctor.Warn, "a test notification did not reach")
}

func TestListenNeedsNoOtherParameter(t *testing.T) {
	t.Parallel()
	server := postgresWithElector(t)
	for _, others := range []string{"", "schema=public&", "password=x?&"} {
		storeURL := "postgres://elector@" + server.Addr() + "/postgres?" + others + "listen=" + server.Addr()
		expectListenerCheck(t, storeURL, "nightly", doctor.OK, "a test notification reached")
	}
}
