//go:build unix

package e2e

import (
	"fmt"
	"net/url"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/doctor"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/postgresstore"
)

// PostgreSQL normalizes a password with SASLprep, so the client must do exactly the same.
func TestPostgreSQLLoginWithAUnicodePassword(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := postgrestest.Start(t, "password_encryption=scram-sha-256")
	createTables(t, server.URL(), postgresstore.Schema)
	write(t, server.Data(), "pg_hba.conf", "host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n", 0o600)
	server.Restart()
	admin := sqltest.Open(t, "pgx", server.URL())
	sqltest.Execute(t, admin, "CREATE USER app SUPERUSER")
	for _, password := range []string{"area-m²-42", "soft\u00adhyphen", "grün"} {
		sqltest.Execute(t, admin, fmt.Sprintf("ALTER USER app PASSWORD '%s'", password))
		expectList(t, "", nil, fmt.Sprintf("postgres://%s@%s/postgres", url.UserPassword("app", password), server.Addr()))
	}
}

func TestPostgreSQLLoginWithAClientCertificate(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	own := redistest.NewCertificates(t)
	server, _ := postgresWithCertificate(t, own.Server)
	ca := write(t, server.Dir, "ca.pem", contentOf(own.CAFile), 0o644)
	sqltest.Execute(t, sqltest.Open(t, "pgx", server.URL()), "CREATE USER app SUPERUSER", fmt.Sprintf("ALTER SYSTEM SET ssl_ca_file = '%s'", ca))
	write(t, server.Data(), "pg_hba.conf", "host all postgres 127.0.0.1/32 trust\nhostssl all all 127.0.0.1/32 cert\n", 0o600)
	server.Restart()

	store := "postgres://app@" + server.Addr() + "/postgres?sslmode=verify-full&sslrootcert=" + url.PathEscape(own.CAFile)
	expectList(t, "requires a client certificate", nil, store)
	pair := own.Issue("app", nil)
	store += "&sslcert=" + url.PathEscape(pair.CertFile) + "&sslkey=" + url.PathEscape(pair.KeyFile)
	expectList(t, "", nil, store)
	expectListenerCheck(t, store+"&listen="+server.Addr(), "nightly", doctor.OK, "a test notification reached")
}
