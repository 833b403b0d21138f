package testenv

import "testing"

// SkipIfShort marks a slow test, which make test skips and make test-rest runs. A test is slow if it
// needs more than about two seconds of CPU time, or waits for more than ten. In cmd/leader/e2e, which
// has hundreds of tests, all but a few for each command are marked.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow test: run it without -short, as make test-rest does")
	}
}

// Seeds returns how many seeds a random test should try: n, or a tenth of n with -short.
func Seeds(n uint64) uint64 {
	if testing.Short() {
		return (n + 9) / 10
	}
	return n
}
