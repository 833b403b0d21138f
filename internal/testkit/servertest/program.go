package servertest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Setup is the command that provides the programs of Redis, PostgreSQL and MariaDB.
const Setup = "make setup"

// requireServers is the environment variable with which the Makefile makes those programs required.
// The value "all" requires every program.
const requireServers = "LEADERTEST_REQUIRE_SERVERS"

// Program returns the path of the named program, which it looks for on the PATH, in .bin/ and in
// dirs. The argument command is the shell command that installs the program.
//
// If the program is missing, Program skips the test with a message that names command. Under make,
// it fails the test instead if command is [Setup], so that make never passes with a store untested.
// If LEADERTEST_REQUIRE_SERVERS is "all", as in some nightly checks, any missing program fails the
// test.
func Program(t testing.TB, name, command string, dirs ...string) string {
	t.Helper()
	paths := []string{name, "/usr/sbin/" + name} // an ordinary user's PATH may lack /usr/sbin
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		paths = append(paths, filepath.Join(dir, ".bin", name))
	}
	for _, dir := range dirs {
		paths = append(paths, filepath.Join(dir, name))
	}
	for _, path := range paths {
		if found, err := exec.LookPath(path); err == nil {
			return found
		}
	}
	stop := t.Skipf
	required := os.Getenv(requireServers)
	if required == "all" || (required != "" && command == Setup) {
		stop = t.Fatalf
	}
	stop("NOT TESTED: there is no %s on the PATH, nor in .bin/: run `%s`", name, command)
	return ""
}
