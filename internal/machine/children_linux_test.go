package machine_test

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

const startsAnother = "MACHINE_TEST_STARTS"

func init() { // on the first thread, before live prints the name
	if os.Getenv(startsAnother) == "" {
		return
	}
	_ = os.Unsetenv(startsAnother)
	_ = machine.Real{}.Process()
	child := exec.Command("/bin/sleep", "60")
	if child.Start() == nil {
		fmt.Print(child.Process.Pid, "/")
	}
}

// A child could still be doing the work.
func TestProcessWhoseChildLivesIsNotProvedDead(t *testing.T) {
	leader := start(t, lives, nil, startsAnother+"=1")
	number, name, _ := strings.Cut(leader.name, "/")
	child, err := strconv.Atoi(number)
	must.Succeed(t, err)
	defer func() { _ = syscall.Kill(child, syscall.SIGKILL) }()
	_ = leader.Process.Kill()
	_ = leader.Wait()
	expectNoProof(t, machine.Real{}.Watch(t.Context(), name))
	_ = syscall.Kill(child, syscall.SIGKILL)
	await.That(t, "a proof of its death", func() bool {
		select {
		case <-machine.Real{}.Watch(t.Context(), name):
			return true
		default:
			return false
		}
	})
}

// A process that called exec is not dead either, because the new program could be the work.
func TestProcessThatBecameAnotherProgramIsNotProvedDead(t *testing.T) {
	p := start(t, runsAnother, otherNamespace())
	await.That(t, "another program", func() bool {
		program, _ := os.ReadFile("/proc/" + strconv.Itoa(p.Process.Pid) + "/comm")
		return string(program) == "cat\n"
	})
	expectNoProof(t, machine.Real{}.Watch(t.Context(), p.name))
}
