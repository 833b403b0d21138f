// Package redisusers sets up the users of test servers with the commands that it reads from
// docs/stores/redis-users.md, which the comments in this package call the manual.
package redisusers

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

// Create returns the manual's command that creates the user whose name is role, such as "elector".
// The command is changed to create the given user instead, with access to all elections whose names
// start with "jobs".
func Create(t *testing.T, role, user, password string) string {
	t.Helper()
	adapt := strings.NewReplacer(role, user, ">…", ">"+password, "jobs:lock", "jobs*", "jobs:leader", "jobs*:info")
	return adapt.Replace(block(t, "ACL SETUSER "+role+" on >… resetkeys"))
}

// Addition returns the manual's line that gives an additional rule, such as +wait, to the user
// whose name is role. The line is changed to apply to the given user instead.
func Addition(t *testing.T, role, user, rule string) string {
	t.Helper()
	line, _, _ := strings.Cut(block(t, "ACL SETUSER "+role+" "+rule), "\n")
	return strings.Replace(line, role, user, 1)
}

// Rules returns the rules of one of the manual's lines, for [redistest.Server.PermitUser]. start is
// the text after ACL SETUSER, such as "elector +wait". Each pair in oldnew replaces a name in the line.
func Rules(t testing.TB, start, password string, oldnew ...string) (rules []any) {
	t.Helper()
	line, _, _ := strings.Cut(block(t, "ACL SETUSER "+start), "\n")
	adapt := strings.NewReplacer(append([]string{">…", ">" + password}, oldnew...)...)
	for _, rule := range strings.Fields(adapt.Replace(line))[3:] {
		rules = append(rules, rule)
	}
	return rules
}

// AddElection returns the manual's command for the user elector, adapted as the manual says to add
// another election.
func AddElection(t *testing.T, name string) string {
	t.Helper()
	_, advice, _ := strings.Cut(docexample.Section(t, page(t), "## Candidates"), "To add another election")
	advice, _, _ = strings.Cut(advice, "\n")
	omitted := docexample.Spans(advice, "")
	adapt := strings.NewReplacer("jobs:lock", name, "jobs:leader", name+":info")
	words := strings.Fields(adapt.Replace(block(t, "ACL SETUSER elector on >… resetkeys")))
	words = slices.DeleteFunc(words, func(word string) bool { return slices.Contains(omitted, word) })
	return strings.Join(words, " ")
}

var changedUser = regexp.MustCompile(`ACL (?:SETUSER|DELUSER) (\S+)`)

// Change enters ACL commands on data nodes, and saves the changed users as the manual says.
func Change(t *testing.T, commands string, servers ...*redistest.Server) {
	t.Helper()
	for _, server := range servers {
		Enter(t, commands, server)
		for _, match := range changedUser.FindAllStringSubmatch(commands, -1) {
			save(t, server, match[1])
		}
	}
}

func save(t *testing.T, server *redistest.Server, user string) {
	t.Helper()
	if strings.Contains(string(must.Run(t, server.CLI("CONFIG", "GET", "aclfile"))), ".acl") {
		Enter(t, "ACL SAVE", server)
		return
	}
	prefix := "user " + user + " "
	server.RemoveFromConfigFile(prefix)
	for line := range strings.Lines(string(must.Run(t, server.CLI("ACL", "LIST")))) {
		if strings.HasPrefix(line, prefix) {
			server.EditConfigFile(strings.TrimSpace(line))
		}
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

// block returns the page's code block that starts with prefix.
func block(t testing.TB, prefix string) string {
	t.Helper()
	return docexample.Block(t, page(t), prefix)
}

// page returns the page's path. It searches the parent directories, because the tests of several
// modules use this package.
func page(t testing.TB) string {
	t.Helper()
	const name = "docs/stores/redis-users.md"
	dir, err := os.Getwd()
	must.Succeed(t, err)
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			break
		}
	}
	return filepath.Join(dir, name)
}
