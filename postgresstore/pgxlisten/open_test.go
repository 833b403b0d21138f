//go:build linux || darwin

package pgxlisten

import (
	"context"
	"database/sql"
	"encoding/pem"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/leaderelection/internal/pgsettings"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
)

// security summarizes what a config demands of a server.
func security(config *pgx.ConnConfig) string {
	switch c := config.TLSConfig; {
	case len(config.Fallbacks) > 0:
		return "optional"
	case c == nil:
		return "plain"
	case !c.InsecureSkipVerify:
		return "host name"
	case c.VerifyPeerCertificate != nil || c.VerifyConnection != nil:
		return "CA"
	default:
		return "any certificate"
	}
}

// writeCA returns a file that contains some certificate.
func writeCA(t *testing.T) string {
	t.Helper()
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	file := filepath.Join(t.TempDir(), "ca.crt")
	must.Succeed(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	return file
}

func TestNamedCAIsEnforced(t *testing.T) {
	ca := writeCA(t)
	home := t.TempDir()
	t.Setenv("HOME", home)
	defaultCA := filepath.Join(home, ".postgresql", "root.crt")
	must.Succeed(t, os.Mkdir(filepath.Dir(defaultCA), 0o700))
	must.Succeed(t, os.Symlink(ca, defaultCA))
	services := "[bare]\nhost=db\n[named]\nhost=db\nsslrootcert=" + defaultCA + "\n"
	must.Succeed(t, os.WriteFile(filepath.Join(home, ".pg_service.conf"), []byte(services), 0o600))
	inURL := "sslrootcert=" + url.PathEscape(ca)
	keywords := "host=db sslrootcert = '" + ca + "'"

	for name, test := range map[string]struct{ address, variable, want, wantErr string }{
		"the default CA":              {address: "postgres://db", want: "optional"},
		"a service without a CA":      {address: "service=bare", want: "optional"},
		"a service with a CA":         {address: "postgres:///?service=named", want: "CA"},
		"the URL":                     {address: "postgres://db?" + inURL, want: "CA"},
		"allow":                       {address: "postgres://db?sslmode=allow&" + inURL + "&", want: "CA"},
		"verify-full":                 {address: "postgres://db?sslmode=verify-full&" + inURL, want: "host name"},
		"a ? in the password":         {address: "postgres://app:a?b@db/app?" + inURL, want: "CA"},
		"keywords":                    {address: keywords, want: "CA"},
		"an empty last value":         {address: keywords + " password=", want: "CA"},
		"the variable":                {address: "postgres://app:a?b@db", variable: ca, want: "CA"},
		"the variable, overridden":    {address: "postgres://db?sslrootcert=", variable: ca, want: "optional"},
		"disable, and a missing file": {address: "postgres://db?sslmode=disable", variable: "missing.crt", want: "plain"},
		"disable, and system":         {address: "host=db sslmode=disable", variable: "system", want: "plain"},
		"disable, and then ssl=true":  {address: "postgres://db?sslmode=disable&ssl=true", variable: ca, want: "CA"},
		"disable, and a CA":           {address: "postgres://db?sslmode=disable&" + inURL, wantErr: "remove one of them"},
		"a missing service":           {address: "service=typo", wantErr: "service file"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("PGSSLROOTCERT", test.variable)
			config, err := parse(test.address)
			if test.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), test.wantErr) {
					t.Errorf("got the error %v, want %q", err, test.wantErr)
				}
				return
			}
			must.Succeed(t, err)
			if security(config) != test.want {
				t.Errorf("got %q, want %q", security(config), test.want)
			}
		})
	}
}

// If package pgsettings read a connection string differently from pgx, it could overlook a CA. The
// test is here, because that package cannot import pgx.
func FuzzSettingsAreThoseOfPgx(f *testing.F) {
	for _, seed := range []string{
		"", "postgres://", "postgres://db?", "postgresql://a:b?c@db,[::1]:5/d?x=%20+;&", "postgres://[?]?x=1", "postgres://db/?x=a?",
		"x=", "x = 'a \\' b'y=\\ c", "x=a\\", "x=\\", "x=a\\\\", "x=''", "x=a' y=\v", "x=\\'",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, address string) {
		for _, readsFiles := range []string{"ssl", "service", "passfile", "%7", "%6"} {
			if strings.Contains(address, readsFiles) {
				return
			}
		}
		before, err := pgx.ParseConfig(address)
		if err != nil {
			return
		}
		if got, want := pgsettings.Parameters(address)["x"], before.RuntimeParams["x"]; got != want {
			t.Errorf("%q: got x=%q, want %q", address, got, want)
		}
		enforcing, err := pgsettings.EnforceCA(address, map[string]string{"sslrootcert": "ca.crt"})
		must.Succeed(t, err)
		after, err := pgx.ParseConfig(enforcing)
		must.Succeed(t, err)
		if after.Password != before.Password || after.Database != before.Database || after.RuntimeParams["x"] != before.RuntimeParams["x"] {
			t.Errorf("%q became %q, which changes another setting", address, enforcing)
		}
		if got := pgsettings.Parameters(enforcing)["sslmode"]; got != "verify-ca" {
			t.Errorf("%q became %q, with sslmode=%s; want verify-ca", address, enforcing, got)
		}
		if c := after.TLSConfig; c != nil && c.InsecureSkipVerify && c.VerifyPeerCertificate == nil && c.VerifyConnection == nil {
			t.Errorf("%q became %q, for which pgx accepts any certificate", address, enforcing)
		}
	})
}

func TestOpenReportsAnInvalidURLAtOnce(t *testing.T) {
	if _, err := Open("postgres://db?sslmode=typo"); err == nil {
		t.Error("got no error, want one for the sslmode")
	}
}

// The URLs have no target_session_attrs.
func TestSeveralHosts(t *testing.T) {
	primary := postgrestest.Start(t)
	standby := primary.Backup(true)
	standby.Restart()
	slow := servertest.NewProxy(t, primary.Addr())
	slow.DelayConnections(2500 * time.Millisecond)
	silent := servertest.NewProxy(t, primary.Addr())
	silent.BlackHole()

	for name, open := range map[string]func(url string) (*sql.DB, error){
		"Open": Open,
		"OpenDB": func(url string) (*sql.DB, error) {
			pool, err := pgxpool.New(context.Background(), url)
			if err != nil {
				return nil, err
			}
			defer pool.Close()
			return OpenDB(pool), nil
		},
	} {
		for setup, hosts := range map[string][]string{
			"a slow primary": {slow.Addr(), standby.Addr()},
			"a silent host":  {silent.Addr(), standby.Addr(), primary.Addr()},
		} {
			t.Run(name+"/"+setup, func(t *testing.T) {
				t.Parallel()
				db, err := open(postgrestest.URL(strings.Join(hosts, ",")) + "&pool_max_conns=2")
				must.Succeed(t, err)
				defer db.Close()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				must.Succeed(t, db.PingContext(ctx))
				if sqltest.QueryInt(t, db, "SELECT pg_is_in_recovery()::int") != 0 {
					t.Error("got a connection to the standby, want the primary")
				}
			})
		}
	}
}
