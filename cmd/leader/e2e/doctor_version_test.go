//go:build unix

package e2e

import (
	"os/exec"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/mysqlstore"
)

func TestDoctorWarnsOfAnOldMariaDB(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	version := must.Run(t, exec.Command(servertest.Program(t, "mysqld", servertest.Setup), "--version"))
	if !strings.Contains(string(version), "MariaDB") {
		t.Skip("only MariaDB can be made to report another version")
	}
	address := mysqltest.Start(t, "--version=10.5.23-MariaDB").Addr()
	admin := sqltest.Open(t, "mysql", "root@tcp("+address+")/?multiStatements=true")
	sqltest.Execute(t, admin, "CREATE DATABASE jobs; USE jobs;"+mysqlstore.Schema)
	warns := func(text string) bool { return strings.Contains(text, "require MariaDB 10.6") }
	if got := runDoctor(t, "mysql://root@"+address+"/jobs", 0, warns, "--key", "nightly", "-o", "json"); !warns(got) {
		t.Errorf("got %s, want a warning about the version", got)
	}
}
