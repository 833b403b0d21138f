package hints

import (
	"math"
	"testing"
	"time"
)

// Who is named to succeed has a second to hear of the vacancy.
func TestF21AFloodOfHintsDeafensNobodyForLong(t *testing.T) {
	if got := (&Sleeper{idle: math.MaxInt}).backoff(time.Hour); got > time.Second/2 {
		t.Errorf("it listens again after %v", got)
	}
}
