package stores

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestErrorNamesThePostgresTLSVariable(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing.pem")
	wrongAdvice := regexp.MustCompile(`ssl\w+=|Windows`)
	for variable, value := range map[string]string{
		"PGSSLMODE":     "verify_full",
		"PGSSLROOTCERT": missing,
		"PGSSLCERT":     missing,
		"PGSSLKEY":      missing,
		"PGSSLCERTMODE": "always",
	} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv("PGSSLMODE", "verify-full")
			t.Setenv(variable, value)

			_, err := Location{URL: "postgres://app@127.0.0.1:1/jobs"}.Open()

			if err == nil || !strings.Contains(err.Error(), variable+" also applies") || wrongAdvice.MatchString(err.Error()) {
				t.Errorf("got %v, want an error that names %s, and suggests no value or encoding", err, variable)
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
