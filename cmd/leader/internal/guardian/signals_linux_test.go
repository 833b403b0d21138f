package guardian

import (
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

func TestSignalWatchSeesASignalThatWasJustSent(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if syscall.Gettid() == os.Getpid() { // the main thread would handle the signal before Kill returns
		t.Run("on another thread", TestSignalWatchSeesASignalThatWasJustSent)
		return
	}
	defer signal.Stop(catch(syscall.SIGTERM)) // a late signal must not kill the test
	for round := range 200 {
		watch := watchSignals(syscall.SIGTERM)
		want := round%2 == 0
		if want {
			must.Succeed(t, syscall.Kill(os.Getpid(), syscall.SIGTERM))
		}
		if got := watch.stop(time.Minute); got != want {
			t.Fatalf("round %d: got signaled = %t, want %t", round, got, want)
		}
	}
}
