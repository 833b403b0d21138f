// Package await polls for conditions that must eventually hold in a test.
package await

import (
	"errors"
	"os"
	"testing"
	"time"
)

// Timeout limits every wait. It must exceed 30 seconds, because a Redis sentinel that has stalled
// for two seconds takes no action for the next 30 seconds. In CI, where a slow failure costs less
// than a spurious one, Timeout is long enough for several such stalls.
var Timeout = timeout()

func timeout() time.Duration {
	if os.Getenv("CI") != "" {
		return 3 * time.Minute
	}
	return 45 * time.Second
}

// That waits until happens returns true, and fails the test on timeout.
func That(t testing.TB, what string, happens func() bool) {
	t.Helper()
	notYet := errors.New("the condition is still false")
	Success(t, what, func() error {
		if happens() {
			return nil
		}
		return notYet
	})
}

// Success retries try until it returns nil, and fails the test on timeout.
func Success(t testing.TB, what string, try func() error) {
	t.Helper()
	for deadline := time.Now().Add(Timeout); ; time.Sleep(5 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %v waiting for %s: %v", Timeout, what, err)
		}
	}
}
