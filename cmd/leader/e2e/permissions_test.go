//go:build unix

package e2e

import (
	"net/url"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/redistest"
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
					t.Errorf("%s ran %s: got error %v, want NOPERM", user, command, err)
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
		const manual = "../../../docs/stores/postgres.md"
		grants := docexample.Block(t, manual, "GRANT SELECT, INSERT, UPDATE") + docexample.Block(t, manual, "GRANT SELECT ON")
		if said := psql("postgres", "CREATE USER elector; CREATE USER operator; CREATE USER viewer; CREATE TABLE secrets (); "+grants); strings.Contains(said, "ERROR") {
			t.Fatalf("creating the users failed: %s", said)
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
		ask(t, viewer, exit.Failed, steers...)
		if steers[0] == "forget" {
			candidate.signal(syscall.SIGTERM)
			candidate.status()
		}
		ask(t, operator, 0, steers...)
	}
}

// documentedUser has a user of docs/stores/redis.md on a server, and returns his URL.
func documentedUser(t *testing.T, server *redistest.Server, user string) string {
	t.Helper()
	_, rules, _ := strings.Cut(docexample.Block(t, "../../../docs/stores/redis.md", "ACL SETUSER "+user+" on "), ">…")
	for rule := range strings.FieldsSeq("on >pw " + rules) {
		server.PermitUser(user, rule)
	}
	return "redis://" + user + ":pw@" + server.Addr()
}

// A password with everything in it that a URL, a log or a shell may stumble over.
const secret = `hunter2/p@ss:w#rd? 100%="quoted"`

// shownAs are the forms in which somebody could read it.
var shownAs = []string{secret, url.PathEscape(secret), url.QueryEscape(secret), url.UserPassword("", secret).String(), "hunter2"}

func address(scheme, host string) string {
	return (&url.URL{Scheme: scheme, User: url.UserPassword("worker", secret), Host: host}).String()
}

// bySentinels is address of a master, whose sentinels have a password too.
func bySentinels(sentinels, master string) string {
	return address("redis+sentinel", sentinels) + "/" + master + "?sentinel_username=watcher&sentinel_password=" + url.QueryEscape(secret) + "&read_timeout=2s"
}

// Whatever goes wrong with Redis, and however much leader is asked to log, nobody reads the password. Where trying again
// can't help, leader ends at once, and says what to change.
func TestF18PasswordIsNeverPrinted(t *testing.T) {
	t.Parallel()
	plainText := redistest.Start(t, redistest.WithConfig("requirepass", "another"))
	withoutAuth := redistest.Start(t, redistest.WithConfig("rename-command", "AUTH", ""), redistest.WithConfig("rename-command", "HELLO", ""))
	encrypted, flags := secretive(t)
	sentinels := redistest.StartSentinels(t, 0)
	asked, one := strings.Join(sentinels.Options().SentinelAddrs, ","), sentinels.Servers[0].URL()
	for name, test := range map[string]struct {
		url   string
		flags []string
		says  string
		goes  bool // on trying, so that the log is what tells
	}{
		"malformed":                {"redis://worker:" + secret + "@localhost:port", nil, "invalid Redis URL", false},
		"nobody listens":           {address("redis", "127.0.0.1:1"), nil, "refused", true},
		"no such host":             {address("redis", "redis..invalid:6379"), nil, "redis..invalid", true},
		"wrong password":           {address("redis", plainText.Addr()), nil, "WRONGPASS", false},
		"unknown command":          {address("redis", withoutAuth.Addr()), nil, "auth", false},
		"no TLS":                   {address("redis", encrypted.Addr()), nil, "rediss://", true},
		"no certificate":           {address("rediss", encrypted.Addr()), flags[:2], "certificate", false},
		"TLS files, without TLS":   {address("redis", encrypted.Addr()), flags, "--tls-ca", false},
		"Cluster, malformed":       {address("redis+cluster", "127.0.0.1:1") + ",127.0.0.1:port", nil, "invalid Redis URL", false},
		"Cluster, wrong password":  {address("redis+cluster", plainText.Addr()), nil, "WRONGPASS", false},
		"no sentinel there":        {bySentinels("127.0.0.1:1,127.0.0.1:2", "main"), nil, "refused", true},
		"Sentinel, wrong password": {bySentinels(asked, sentinels.Options().MasterName), nil, "URL parameters sentinel_username and sentinel_password", false},
		"not a sentinel":           {bySentinels(withoutAuth.Addr(), "main"), nil, "auth", false},

		// The URL is that of another Redis.
		"no such database": {one + "/99", nil, "number at the end of the URL", false},
		"no Cluster":       {strings.Replace(one, "redis", "redis+cluster", 1), nil, "use a redis:// URL for a single server; redis+cluster://", false},
		"no Sentinel":      {strings.Replace(one, "redis", "redis+sentinel", 1) + "/main?read_timeout=4s", nil, "26379", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			args := append([]string{"-v", "--ttl", "10s", "--store", test.url}, test.flags...)
			i := startRun(t, test.url, append(args, "--", "true")...)
			if test.goes {
				i.awaitLog(test.says)
			} else {
				i.expect(exit.Failed, "", test.says)
			}
			expectNoSecret(t, i.stderr.String()+i.stdout.String())
		})
	}
	for _, command := range []string{"demo", "doctor"} {
		for _, url := range []string{address("redis", withoutAuth.Addr()), address("redis", plainText.Addr()), address("redis", "127.0.0.1:1"), address("redis+cluster", "127.0.0.1:1")} {
			got := call(command, "--redis", url)
			if got.status != exit.Failed && got.status != exit.CheckFailed {
				t.Errorf("leader %s: exit status %d", command, got.status)
			}
			expectNoSecret(t, got.stderr+got.stdout)
		}
	}
}

func expectNoSecret(t *testing.T, text string) {
	t.Helper()
	for _, form := range shownAs {
		if strings.Contains(text, form) {
			t.Errorf("%q shows in:\n%s", form, text)
		}
	}
}

// secretive is a server that talks mutual TLS, with a user who may do everything,
// and the flags for it.
func secretive(t *testing.T) (server *redistest.Server, flags []string) {
	t.Helper()
	server = redistest.Start(t, redistest.WithTLS())
	server.PermitUser("worker", rules...)
	return server, flagsFor(server.Certificates())
}
