//go:build unix

package sharedclock

import (
	"testing"
	"time"
)

func TestAtConvertsTimesOfThisProcess(t *testing.T) {
	before := Now()
	moment := At(time.Now())
	after := Now()
	// A pause during At makes it that much too early.
	if moment < before-(after-before) || moment > after+time.Millisecond {
		t.Errorf("At(now) = %v, want between %v and %v", moment, before, after)
	}
}
