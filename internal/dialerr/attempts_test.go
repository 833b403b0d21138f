package dialerr_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/dialerr"
)

func TestOneOfSeveralErrorsIsNotTheCause(t *testing.T) {
	const (
		a, b     = "10.0.0.1:5432 (db): ", "10.0.0.2:5432 (db): "
		dead     = "dial error: dial tcp: connect: connection refused"
		noTLS    = "tls error: server refused TLS connection"
		readOnly = "ValidateConnect failed: read only connection"
		expired  = "failed to write startup message: x509: certificate has expired"
	)
	for _, c := range []struct {
		attempts []string
		problem  string // "" for an outage
	}{
		{[]string{a + noTLS, a + readOnly}, ""},
		{[]string{a + dead, a + dead, b + noTLS, b + readOnly}, ""},
		{[]string{a + noTLS, a + dead}, ""},
		{[]string{a + expired, b + readOnly}, ""},
		{[]string{a + readOnly, b + expired}, ""},
		{[]string{a + dead, b + dead}, ""},
		{[]string{a + noTLS}, "does not speak TLS"},
		{[]string{a + noTLS, a + noTLS}, "does not speak TLS"},
		{[]string{a + noTLS, b + dead}, "does not speak TLS"},
		{[]string{a + dead, b + expired}, "has expired"},
		{[]string{a + expired, b + noTLS}, "has expired"},
	} {
		all := make([]error, 0, len(c.attempts))
		for _, text := range c.attempts {
			all = append(all, errors.New(text))
		}
		listed := fmt.Errorf("failed to connect: %w", errors.Join(all...))
		err := dialerr.Client{}.Explain(listed)
		configErr, permanent := errors.AsType[*contract.ConfigurationError](err)
		if !errors.Is(err, listed) || permanent != (c.problem != "") || permanent && !strings.Contains(configErr.Problem, c.problem) {
			t.Errorf("attempts %q: Explain = %v, want the problem %q", c.attempts, err, c.problem)
		}
	}
}
