package stores

import (
	"context"
	"errors"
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

func TestAdviceNamesThePostgresTLSVariable(t *testing.T) {
	t.Setenv("PGSSLMODE", "require")
	for remedy, want := range map[string]string{
		"set sslmode=disable in the URL": "PGSSLMODE also applies, unless the URL has the parameter sslmode",
		"create the database":            "",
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
