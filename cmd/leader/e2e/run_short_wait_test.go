//go:build unix

package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// waitBriefly runs leader with args and a --wait that is too short, and returns its error. It repeats
// the run while a busy machine keeps the store from responding within that time.
func waitBriefly(t *testing.T, url string, args ...string) (message string) {
	t.Helper()
	retryIfStalled(func() bool {
		short := startOn(t, url, slices.Concat(args, []string{"--wait", "2s", "--", "echo", "ran"})...)
		short.expect(exit.TimedOut, "")
		_, message, _ = strings.Cut(short.stderr.String(), "not elected within --wait 2s: ")
		return !strings.Contains(message, "the store")
	})
	return message
}

// expectAdvisedWaitWorks checks that a short --wait fails with the given cause, and follows the advice.
func expectAdvisedWaitWorks(t *testing.T, url, cause string, args ...string) {
	t.Helper()
	message := waitBriefly(t, url, args...)
	advice := regexp.MustCompile(`use --wait (\w+)`).FindStringSubmatch(message)
	if advice == nil || !strings.Contains(message, cause) {
		t.Fatalf("got the error %q, want %q and a longer --wait", message, cause)
	}
	startOn(t, url, slices.Concat(args, []string{"--wait", advice[1], "--", "echo", "ran"})...).expect(0, "ran\n")
}

// On these stores, each process times a lease or a quarantine from the start, so repeating a short
// wait never succeeds.
func TestShortWaitNamesAWaitThatWorks(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, name := range []string{"etcd", "Kubernetes"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := otherStores()[name](t)
			expectAdvisedWaitWorks(t, url, "the election is new", "once", "--key", "new", "--per", "1h", "--ttl", "4s")

			// The holder's --ttl counts, not the waiting instance's.
			const ttl = 8 * time.Second
			waiter := []string{"run", "--key", "nightly", "--ttl", "1s"}
			holder := startRun(t, url, "--key", "nightly", "--id", "first", "--ttl", ttl.String(), "--", "sh", "-c", `echo $PPID; read line`)
			holder.awaitOutput("\n")
			expectIn(t, waitBriefly(t, url, waiter...), "first is the leader")

			var guardian int
			_, err := fmt.Sscan(holder.stdout.String(), &guardian)
			must.Succeed(t, err)
			holder.signal(syscall.SIGSTOP) // so that neither process can release the lease
			must.Succeed(t, syscall.Kill(guardian, syscall.SIGKILL))
			holder.signal(syscall.SIGKILL)
			time.Sleep(ttl)
			expectAdvisedWaitWorks(t, url, "first last renewed its lease", waiter...)
		})
	}
}
