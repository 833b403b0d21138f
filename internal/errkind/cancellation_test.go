package errkind

import (
	"context"
	"errors"
	"net"
	"testing"
)

// sparseErrors has a slot for each worker's result, as some libraries' errors do.
type sparseErrors []error

func (sparseErrors) Error() string     { return "workers failed" }
func (s sparseErrors) Unwrap() []error { return s }

func TestJoinsFailureSkipsNilParts(t *testing.T) {
	if JoinsFailure[*net.OpError](sparseErrors{nil, context.Canceled}) {
		t.Error("JoinsFailure = true for nil and a cancellation, want false")
	}
	if !JoinsFailure[*net.OpError](sparseErrors{nil, context.Canceled, errors.New("disk full")}) {
		t.Error("JoinsFailure = false for a failure after nil, want true")
	}
}
