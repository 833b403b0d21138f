package child

import (
	"runtime"
	"testing"
)

// A UDP socket reserves the port, so other processes cannot get it either.
func TestFreePortIsGivenOnce(t *testing.T) {
	given := map[int]bool{}
	for i := range 500 {
		port := FreePort()
		if given[port] {
			t.Fatalf("%d was given twice", port)
		}
		given[port] = true
		if i == 250 {
			runtime.GC() // closes unreferenced sockets
		}
	}
}
