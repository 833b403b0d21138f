package stores

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

func TestErrorNamesThePostgresVariable(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing.pem")
	wrongAdvice := regexp.MustCompile(`ssl\w+=(disable|allow|prefer|require|verify-ca)|Windows|hunter2`)
	for variable, value := range map[string]string{
		"PGSSLMODE":            "verify_full",
		"PGSSLROOTCERT":        missing,
		"PGSSLCERT":            missing,
		"PGSSLKEY":             missing,
		"PGSSLCERTMODE":        "always",
		"PGCONNECT_TIMEOUT":    "5s",
		"PGTARGETSESSIONATTRS": "master",
		"PGCHANNELBINDING":     "yes",
		"PGSERVICE":            "app",
		"PGREQUIREAUTH":        "any",
		"PGMINPROTOCOLVERSION": "2",
		"PGMAXPROTOCOLVERSION": "2",
		"PGPORT":               "tcp://127.0.0.1:1",
	} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv("PGSSLMODE", "verify-full")
			t.Setenv("PGSSLPASSWORD", "hunter2")
			t.Setenv("PGPASSWORD", "hunter2")
			t.Setenv(variable, value)

			_, err := Location{URL: "postgres://app@127.0.0.1/jobs"}.Open()

			if err == nil || !strings.Contains(err.Error(), variable+" also applies") || wrongAdvice.MatchString(err.Error()) {
				t.Errorf("got %v, want an error that names %s, shows no secret, and suggests no weaker mode or encoding", err, variable)
			}
		})
	}
}

func TestErrorOmitsAPostgresVariableThatTheURLOverrides(t *testing.T) {
	t.Setenv("PGSSLMODE", "verify-full")

	_, err := Location{URL: "postgres://app@127.0.0.1:1/jobs?sslmode=verify_full"}.Open()

	if err == nil || strings.Contains(err.Error(), "PGSSLMODE") {
		t.Errorf("got %v, want an error that does not name PGSSLMODE", err)
	}
}

func TestErrorSaysToUnsetPGSERVICE(t *testing.T) {
	t.Setenv("PGSERVICE", "missing")
	for _, query := range []string{"", "?service="} {
		_, err := Location{URL: "postgres://app@127.0.0.1:1/jobs" + query}.Open()

		if err == nil || !strings.Contains(err.Error(), "unset it for leader") {
			t.Errorf("%q: got %v, want the advice to unset PGSERVICE", query, err)
		}
	}
}

// refuseTLS starts a server that answers like PostgreSQL without TLS, and returns its address.
func refuseTLS(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for range 100 {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = io.ReadFull(conn, make([]byte, 8)) // the SSLRequest
			_, _ = conn.Write([]byte("N"))
			_ = conn.Close()
		}
	}()
	return listener.Addr().String()
}

func TestPostgresTLSVariableAndAServerWithoutTLS(t *testing.T) {
	const enable = "use the server's TLS port, or enable TLS on the server. "
	for name, test := range map[string]struct{ mode, root, query, want, unwanted string }{
		"mode":       {mode: "verify-full", want: enable + "PGSSLMODE", unwanted: "disable|PGSSLROOTCERT"},
		"root":       {root: "system", want: enable + "PGSSLROOTCERT", unwanted: "disable|PGSSLMODE"},
		"overridden": {mode: "verify-full", query: "?sslmode=require", want: "TLS port", unwanted: "enable TLS"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("PGSSLMODE", test.mode)
			t.Setenv("PGSSLROOTCERT", test.root)
			store, err := Location{URL: "postgres://app@" + refuseTLS(t) + "/jobs" + test.query}.Open()
			must.Succeed(t, err)
			defer store.Close()

			_, err = store.Read(t.Context(), contract.Candidate{Key: "jobs"})

			got := fmt.Sprint(Explain(err))
			if !strings.Contains(got, test.want) || regexp.MustCompile(test.unwanted).MatchString(got) {
				t.Errorf("got %q, want %q and no match for %q", got, test.want, test.unwanted)
			}
		})
	}
}

func TestAdviceNamesThePostgresTLSVariable(t *testing.T) {
	t.Setenv("PGSSLMODE", "require")
	t.Setenv("PGSSLCERT", "")
	for remedy, want := range map[string]string{
		"set sslrootcert=FILE in the URL": "PGSSLMODE also applies, unless the URL has the parameter sslmode",
		"create the database":             "",
	} {
		config, err := pgconn.ParseConfig("postgres://app@127.0.0.1/jobs")
		must.Succeed(t, err)
		config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("rejected") }
		_, err = pgconn.ConnectConfig(t.Context(), config)

		got := Advice(&contract.ConfigurationError{Remedy: remedy, Err: err})

		if got != want {
			t.Errorf("%s: got the advice %q, want %q", remedy, got, want)
		}
	}
}
