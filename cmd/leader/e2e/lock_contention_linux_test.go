package e2e

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// onEachStore runs test in parallel on a real server of each store. It is for make test-optional.
func onEachStore(t *testing.T, test func(t *testing.T, url string)) {
	if !*required {
		t.Skip("slow test: run it with -args -required")
	}
	t.Parallel()
	all := otherStores()
	all["Redis"] = func(t *testing.T) string { return longTimeoutURL(redistest.Start(t)) }
	for name, open := range all {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := open(t)
			skipQuarantine(t, url)
			test(t, url)
		})
	}
}

// startLoop starts a shell that runs leader with args n times, or until the file dir/stop exists. It
// prints each exit status.
func startLoop(t *testing.T, url, dir string, n int, args ...string) *process {
	t.Helper()
	const loop = `cd "$1"; n=$2; shift 2; for _ in $(seq $n); do [ -e stop ] && break; "$@"; echo $?; done`
	return startProgram(t, "sh", []string{"LEADER_STORE=" + url}, append([]string{"-c", loop, "sh", dir, strconv.Itoa(n), os.Args[0]}, args...)...)
}

func TestLockLosesNoIncrement(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	checkIncrements(t, redisWithoutQuarantine(t).URL(), 4, 3)
	checkIncrements(t, "file://"+servertest.Dir(t), 4, 3)
}

func TestLockOnEachStoreLosesNoIncrement(t *testing.T) {
	testenv.SkipIfShort(t)
	onEachStore(t, func(t *testing.T, url string) { checkIncrements(t, url, 20, 5) })
}

// checkIncrements lets contenders take turns to read, increment and write a shared counter. Each two
// share an --id, as callers with one config file can.
func checkIncrements(t *testing.T, url string, contenders, turns int) {
	dir := t.TempDir()
	counter := write(t, dir, "counter", "0\n", 0o600)
	const increment = `read n <counter; sleep 0.02; echo $((n + 1)) >counter`
	loops := make([]*process, contenders)
	for i := range loops {
		id := fmt.Sprint("machine-", i/2)
		loops[i] = startLoop(t, url, dir, turns, "lock", "--key", lockKey, "--ttl", "1m", "--id", id, "--", "sh", "-c", increment)
	}
	for _, loop := range loops {
		loop.statusWithin(time.Duration(turns) * testTimeout)
		loop.expect(0, strings.Repeat("0\n", turns))
	}
	if got, want := contentOf(counter), fmt.Sprintln(contenders*turns); got != want {
		t.Errorf("got the counter %q, want %q", got, want)
	}
}

func TestDistantWaiterGetsTheLock(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	checkDistantWaiter(t, redisWithoutQuarantine(t).URL(), false, "lock", "--", "sh", "-c", busyTurn+"; exit 1")
}

func TestLockOnEachStoreServesADistantWaiter(t *testing.T) {
	testenv.SkipIfShort(t)
	onEachStore(t, func(t *testing.T, url string) {
		t.Run("beside other callers", func(t *testing.T) {
			checkDistantWaiter(t, url, false, "lock", "--", "sh", "-c", busyTurn)
		})
		t.Run("beside commands that fail", func(t *testing.T) {
			checkDistantWaiter(t, url, false, "lock", "--", "sh", "-c", busyTurn+"; exit 1")
		})
		t.Run("beside leader run with a priority", func(t *testing.T) {
			checkDistantWaiter(t, url, false, "run", "--priority", "5", "--", "sh", "-c", busyTurn)
		})
		t.Run("beside a frozen waiter", func(t *testing.T) {
			checkDistantWaiter(t, url, true, "lock", "--", "sh", "-c", busyTurn)
		})
	})
}

// busyTurn lasts long enough for the previous holder's loop to be waiting again.
const busyTurn = "echo >>turns; sleep 0.3"

// checkDistantWaiter checks that a waiter far from the store gets the lock, while three loops beside
// the store keep competing for it with the given command. If withFrozen is set, the longest waiter is
// frozen.
func checkDistantWaiter(t *testing.T, url string, withFrozen bool, rival ...string) {
	dir := t.TempDir()
	turns := func() int { return strings.Count(contentOf(dir+"/turns"), "\n") }
	holder := holdLock(t, url)
	if withFrozen {
		frozen := lock(t, url, "--", "true")
		frozen.awaitFollowing()
		time.Sleep(5 * time.Second) // its priority grows
		frozen.signal(syscall.SIGSTOP)
	}
	loops := make([]*process, 3)
	for i := range loops {
		loops[i] = startLoop(t, url, dir, 1000, append([]string{rival[0], "--key", lockKey, "--ttl", "1m"}, rival[1:]...)...)
		loops[i].awaitFollowing()
	}
	holder.finish()
	await(t, "the loops to take turns", func() bool { return turns() >= len(loops) })

	before, began := turns(), time.Now()
	distant := lock(t, distantURL(t, url), "--", "echo", "ran")
	distant.statusWithin(3 * testTimeout)
	distant.expect(0, "ran\n")
	t.Logf("the distant waiter took %v, and %d other turns started", time.Since(began).Round(time.Second/10), turns()-before)

	write(t, dir, "stop", "", 0o600)
	for _, loop := range loops {
		loop.status()
	}
}

// distantURL returns a URL at which the same store is 50 ms away. A directory stays where it is.
func distantURL(t *testing.T, url string) string {
	delayed := func(text string) string {
		return regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllStringFunc(text, func(addr string) string {
			link := servertest.NewProxy(t, addr)
			link.Delay(50 * time.Millisecond)
			return link.Addr()
		})
	}
	if server, file, ok := strings.Cut(url, "?kubeconfig="); ok {
		return server + "?kubeconfig=" + write(t, t.TempDir(), "kubeconfig", delayed(contentOf(file)), 0o600)
	}
	return delayed(url)
}
