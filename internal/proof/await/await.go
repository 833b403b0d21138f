// Package await polls for conditions that must eventually hold in a test.
package await

import (
	"errors"
	"testing"
	"time"
)

// Patience is the timeout of every wait. It is generous even for a machine that is busy with other
// tests, because a Redis sentinel that stalls for two seconds then does nothing for thirty.
const Patience = 3 * time.Minute

// That waits until happens returns true, and fails the test on timeout.
func That(t testing.TB, what string, happens func() bool) {
	t.Helper()
	notYet := errors.New("it doesn't happen")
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
	for deadline := time.Now().Add(Patience); ; time.Sleep(5 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within %v: %v", what, Patience, err)
		}
	}
}
