package servertest

import (
	"runtime"
	"testing"
)

// A UDP socket reserves the port, so other processes cannot get it either.
func TestFreePortNeverRepeats(t *testing.T) {
	seen := map[int]bool{}
	for i := range 500 {
		port := FreePort()
		if seen[port] {
			t.Fatalf("FreePort returned %d twice", port)
		}
		seen[port] = true
		if i == 250 {
			runtime.GC() // closes unreferenced sockets
		}
	}
}
