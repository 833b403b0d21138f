//go:build unix

package e2e

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// The manual's program and the command get the same URLs, and must behave alike.
func TestPostgreSQLConnectionsOfTheManualsProgramAndTheCommand(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	source := docexample.Programs(t, "../../../docs/stores/postgres.md")[0]
	program := docexample.NewFleet(t, strings.Replace(source, `"scheduler"`, `os.Getenv("KEY")`, 1))
	own := redistest.NewCertificates(t)
	primary, _ := postgresWithCertificate(t, own.Server)
	standby := primary.Backup(true)
	standby.Restart()
	via := func(target string, fault func(*servertest.Proxy)) string {
		proxy := servertest.NewProxy(t, target)
		fault(proxy)
		return proxy.Addr()
	}
	distant := func(p *servertest.Proxy) { p.Delay(100 * time.Millisecond) }
	slow := func(p *servertest.Proxy) { p.DelayConnections(1500 * time.Millisecond) }
	urlOf := func(ca string, hosts ...string) string {
		return strings.TrimSuffix(postgrestest.URL(strings.Join(hosts, ",")), "sslmode=disable") + "sslrootcert=" + url.PathEscape(ca)
	}
	const readWrite = "&target_session_attrs=read-write"

	for name, store := range map[string]string{
		"silent":       urlOf(own.CAFile, docexample.SilentAddress(t), primary.Addr()) + readWrite,
		"distant":      urlOf(own.CAFile, via(standby.Addr(), distant), via(primary.Addr(), distant)) + readWrite,
		"slow-primary": urlOf(own.CAFile, via(primary.Addr(), slow), standby.Addr()),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			instance := program.Start("DATABASE_URL="+store, "KEY=go-"+name)
			startRun(t, store, append([]string{"--key", name}, readLineCommand...)...).awaitLog("leading")
			instance.Await("scheduling, in term")
		})
	}

	for name, test := range map[string]struct{ store, want string }{
		"wrong CA": {store: urlOf(redistest.NewCertificates(t).CAFile, primary.Addr()), want: unknownCA},
		"no TLS":   {store: urlOf(own.CAFile, postgrestest.Start(t).Addr()), want: "server refused TLS"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			expectList(t, test.want, nil, test.store)
			program.Start("DATABASE_URL="+test.store, "KEY=refused").Await(test.want)
		})
	}
}

func TestWrongPasswordBesideASilentHostIsNotRetried(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := postgrestest.Start(t)
	write(t, server.Data(), "pg_hba.conf", "host all postgres all trust\nhost all all all scram-sha-256\n", 0o600)
	server.Restart()
	store := "postgres://elector:wrong@" + docexample.SilentAddress(t) + "," + server.Addr() + "/postgres?sslmode=disable"

	expectList(t, "the password is wrong", nil, store)
}

func TestDisabledTLSIgnoresTheCAOfTheEnvironment(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server, _ := postgresWithCertificate(t, redistest.NewCertificates(t).Server)
	for _, ca := range []string{"missing.crt", "system"} {
		expectList(t, "", []string{"PGSSLROOTCERT=" + ca}, server.URL())
	}
}
