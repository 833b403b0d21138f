package errkind

import (
	"errors"
	"fmt"
	"net"
	"testing"
)

func TestCauseOmitsWrappingText(t *testing.T) {
	refused, denied := errors.New("connection refused"), errors.New("denied")
	for _, test := range []struct {
		err  error
		want string
	}{
		{nil, ""},
		{refused, "connection refused"},
		{fmt.Errorf("election %q: %w", "denied", refused), "connection refused"},
		{fmt.Errorf("hosts: %w", errors.Join(fmt.Errorf("a: %w", refused), denied)), "connection refused\ndenied"},
		{&net.DNSError{Err: "no such host", Name: "db"}, "lookup db: no such host"}, // its Unwrap returns nil
	} {
		if got := Cause(test.err); got != test.want {
			t.Errorf("Cause(%v) = %q, want %q", test.err, got, test.want)
		}
	}
}
