// Package redisusers sets up the users of test servers with the commands that it reads from
// docs/stores/redis-users.md.
package redisusers

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

// WithAdmin is the option that a server needs for [TurnOffDefault].
var WithAdmin = redistest.WithAdmin("admin", "admin-password")

// Create returns the manual's command that creates the user role. The command is adapted to another
// user name, and to all elections whose names start with jobs.
func Create(t *testing.T, role, user, password string) string {
	t.Helper()
	adapt := strings.NewReplacer(role, user, ">…", ">"+password, "jobs:lock", "jobs*", "jobs:leader", "jobs*:info")
	return adapt.Replace(block(t, "ACL SETUSER "+role+" on >… resetkeys"))
}

// Addition returns the manual's additional line for the user role that starts with rule, such as
// +wait. The line is adapted to another user name.
func Addition(t *testing.T, role, user, rule string) string {
	t.Helper()
	line, _, _ := strings.Cut(block(t, "ACL SETUSER "+role+" "+rule), "\n")
	return strings.Replace(line, role, user, 1)
}

// TurnOffDefault turns off the default user of data nodes.
func TurnOffDefault(t *testing.T, servers ...*redistest.Server) {
	t.Helper()
	Change(t, block(t, "ACL SETUSER default "), servers...)
}

// Change enters ACL commands on data nodes, and saves the users.
func Change(t *testing.T, commands string, servers ...*redistest.Server) {
	t.Helper()
	for _, server := range servers {
		save := "CONFIG REWRITE"
		if strings.Contains(string(must.Run(t, server.CLI("CONFIG", "GET", "aclfile"))), ".acl") {
			save = "ACL SAVE"
		}
		Enter(t, strings.TrimSpace(commands)+"\n"+save, server)
	}
}

// success matches the replies of commands that succeed. ACL DELUSER and CLIENT KILL return a count.
var success = regexp.MustCompile(`^((OK|\d+)\n)+$`)

// Enter pastes commands at the redis-cli prompt of each server.
func Enter(t *testing.T, commands string, servers ...*redistest.Server) {
	t.Helper()
	for _, server := range servers {
		prompt := server.CLI()
		prompt.Stdin = strings.NewReader(strings.TrimSpace(commands) + "\n")
		if replies := must.Run(t, prompt); !success.Match(replies) {
			t.Fatalf("got the replies %q, want every line of this to succeed:\n%s", replies, commands)
		}
	}
}

// block returns the page's code block that starts with prefix. It searches the parent directories
// for the page, because the tests of several modules use this package.
func block(t *testing.T, prefix string) string {
	t.Helper()
	const page = "docs/stores/redis-users.md"
	dir, err := os.Getwd()
	must.Succeed(t, err)
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, page)); err == nil {
			break
		}
	}
	return docexample.Block(t, filepath.Join(dir, page), prefix)
}
