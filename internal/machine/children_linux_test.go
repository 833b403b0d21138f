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

const startChildEnv = "MACHINE_TEST_STARTS"

func init() { // runs on the first thread, before runChild prints the name
	if os.Getenv(startChildEnv) == "" {
		return
	}
	_ = os.Unsetenv(startChildEnv)
	_ = machine.Real{}.Process()
	child := exec.Command("/bin/sleep", "60")
	if child.Start() == nil {
		fmt.Print(child.Process.Pid, "/")
	}
}

// A child could still be doing the work.
func TestProcessWhoseChildLivesIsNotProvedDead(t *testing.T) {
	leader := start(t, staysAlive, nil, startChildEnv+"=1")
	number, name, _ := strings.Cut(leader.name, "/")
	child, err := strconv.Atoi(number)
	must.Succeed(t, err)
	defer func() { _ = syscall.Kill(child, syscall.SIGKILL) }()
	_ = leader.Process.Kill()
	_ = leader.Wait()
	expectNoProof(t, machine.Real{}.Watch(t.Context(), name))
	_ = syscall.Kill(child, syscall.SIGKILL)
	await.That(t, "the process to be proved dead", func() bool {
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
	p := start(t, execs, otherNamespace())
	await.That(t, "the process to exec cat", func() bool {
		program, _ := os.ReadFile("/proc/" + strconv.Itoa(p.Process.Pid) + "/comm")
		return string(program) == "cat\n"
	})
	expectNoProof(t, machine.Real{}.Watch(t.Context(), p.name))
}
