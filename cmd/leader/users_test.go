//go:build unix

package main

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/proof/page"
	"example.com/leaderelection/internal/proof/redistest"
)

// One user takes part, one steers and one looks, with what the documents grant them, and no more.
func TestDocumentedUsers(t *testing.T) {
	t.Parallel()
	t.Run("Redis", func(t *testing.T) {
		t.Parallel()
		server := redistest.Start(t)
		takePartSteerAndLook(t, func(user string) string { return documentedUser(t, server, user) })
		for _, user := range []string{"elector", "operator", "viewer"} {
			client := redis.NewClient(&redis.Options{Addr: server.Addr(), Username: user, Password: "pw"})
			defer func() { _ = client.Close() }()
			mustNot := []string{"CLIENT PAUSE 0", "CLIENT KILL TYPE normal", "GET session:42", "SET session:42 x", "FLUSHALL", "EVAL return 0"}
			if user == "elector" {
				mustNot = append(mustNot[:5], "GET jobs:other")
			}
			if user == "viewer" {
				mustNot = append(mustNot, "SET jobs:lock x", "DEL {jobs:lock}:record", "PUBLISH {jobs:lock}:events x")
			}
			for _, command := range mustNot {
				var words []any
				for word := range strings.FieldsSeq(command) {
					words = append(words, word)
				}
				if err := client.Do(t.Context(), words...).Err(); err == nil || !strings.Contains(err.Error(), "NOPERM") {
					t.Errorf("%s: %s: %v", user, command, err)
				}
			}
		}
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		url := postgresWithTables(t)
		as := func(user string) string { return strings.Replace(url, "postgres@", user+"@", 1) }
		psql := func(user, script string) string {
			cmd := exec.Command("psql", as(user))
			cmd.Stdin = strings.NewReader(script)
			text, _ := cmd.CombinedOutput()
			return string(text)
		}
		const manual = "../../docs/postgres.md"
		grants := page.Block(t, manual, "GRANT SELECT, INSERT, UPDATE") + page.Block(t, manual, "GRANT SELECT ON")
		if said := psql("postgres", "CREATE USER elector; CREATE USER operator; CREATE USER viewer; CREATE TABLE secrets (); "+grants); strings.Contains(said, "ERROR") {
			t.Fatal(said)
		}
		takePartSteerAndLook(t, as)
		all := []string{"SELECT FROM secrets", "DROP TABLE leader_elections", "TRUNCATE leader_elections", "BEGIN; LOCK leader_elections; ROLLBACK"}
		for user, mustNot := range map[string][]string{
			"elector":  all[:3],
			"operator": append(all[:3:3], "INSERT INTO leader_terms VALUES ('jobs:lock', 1)", "UPDATE leader_terms SET term = 1"),
			"viewer":   append(all, "UPDATE leader_elections SET stamped = NULL", "DELETE FROM leader_elections", "SELECT FROM leader_elections FOR UPDATE"),
		} {
			said := psql(user, strings.Join(mustNot, ";"))
			if refused := strings.Count(said, "permission denied") + strings.Count(said, "must be owner"); refused != len(mustNot) {
				t.Errorf("%s is refused %d of %q:\n%s", user, refused, mustNot, said)
			}
		}
	})
}

func takePartSteerAndLook(t *testing.T, as func(user string) (url string)) {
	t.Helper()
	of := func(command ...string) []string { return append(command, "--key", "jobs:lock") }
	candidate := startOn(t, as("elector"), append(of("run", "--info-key", "jobs:leader", "--ttl", "5s", "--retry", "100ms", "--restart", "--id", "first"), reader...)...)
	candidate.awaitLog("leading")
	viewer, operator := as("viewer"), as("operator")
	for _, user := range []string{viewer, operator} {
		for _, looks := range [][]string{of("status"), of("history"), {"list"}} {
			expectIn(t, ask(t, user, 0, looks...), "first")
		}
	}
	for _, steers := range [][]string{of("step-down"), of("pause"), of("resume"), of("forget", "--yes")} {
		ask(t, viewer, statusFailed, steers...)
		if steers[0] == "forget" {
			candidate.signal(syscall.SIGTERM)
			candidate.status()
		}
		ask(t, operator, 0, steers...)
	}
}

// documentedUser has a user of docs/redis.md on a server, and returns his URL.
func documentedUser(t *testing.T, server *redistest.Server, user string) string {
	t.Helper()
	_, rules, _ := strings.Cut(page.Block(t, "../../docs/redis.md", "ACL SETUSER "+user+" on "), ">…")
	for rule := range strings.FieldsSeq("on >pw " + rules) {
		server.PermitUser(user, rule)
	}
	return "redis://" + user + ":pw@" + server.Addr()
}
