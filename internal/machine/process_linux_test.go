package machine_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// The tests start this same binary as a child process, with an argument that selects its behavior.
const (
	staysAlive   = "lives"
	losesThread  = "loses its first thread"
	execs        = "becomes another program"
	behaviorEnv  = "MACHINE_TEST_PROCESS"
	deathTimeout = 30 * time.Second
)

func init() { // runs on the process's first thread
	if how := os.Getenv(behaviorEnv); how != "" {
		runChild(how)
	}
}

func runChild(how string) {
	fmt.Println(machine.Real{}.Process())
	go func() { // on a separate thread
		runtime.LockOSThread()
		_, _ = os.Stdin.Read(make([]byte, 1)) // returns when the test exits, for whatever reason
		os.Exit(0)
	}()
	switch how {
	case losesThread:
		_, _, _ = syscall.RawSyscall(syscall.SYS_EXIT, 0, 0, 0)
	case execs:
		_ = syscall.Exec("/bin/cat", []string{"cat"}, nil)
	}
	select {}
}

type process struct {
	*exec.Cmd
	name string // as another process sees it
}

// start starts a child process, with optional extra environment variables.
func start(t *testing.T, how string, attr *syscall.SysProcAttr, env ...string) process {
	t.Helper()
	cmd := exec.Command("/proc/self/exe")
	cmd.Env, cmd.SysProcAttr = append([]string{behaviorEnv + "=" + how}, env...), attr
	stdin, err := cmd.StdinPipe()
	must.Succeed(t, err)
	stdout, err := cmd.StdoutPipe()
	must.Succeed(t, err)
	if err := cmd.Start(); err != nil {
		if attr != nil {
			t.Skipf("cannot start a process in new namespaces here: %v", err)
		}
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = stdin.Close()
		_ = cmd.Wait()
	})
	name, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil || strings.TrimSpace(name) == "" && len(env) == 0 {
		t.Fatalf("the child process printed %q, %v; want its name", name, err)
	}
	return process{cmd, strings.TrimSpace(name)}
}

func expectDead(t *testing.T, dead <-chan struct{}) {
	t.Helper()
	if dead == nil {
		t.Fatal("Watch returned nil, want a channel that reports the death")
	}
	select {
	case <-dead:
	case <-time.After(deathTimeout):
		t.Fatal("timed out waiting for Watch to report the death")
	}
}

func expectNoProof(t *testing.T, dead <-chan struct{}) {
	t.Helper()
	select {
	case <-dead:
		t.Fatal("Watch reported a death, want no proof")
	case <-time.After(50 * time.Millisecond):
	}
}

func TestKilledProcessIsProvedDead(t *testing.T) {
	p := start(t, staysAlive, nil)
	dead := machine.Real{}.Watch(t.Context(), p.name)
	expectNoProof(t, dead)
	must.Succeed(t, p.Process.Kill())
	expectDead(t, dead) // not reaped yet
	expectDead(t, machine.Real{}.Watch(t.Context(), p.name))
	_ = p.Wait()
	expectDead(t, machine.Real{}.Watch(t.Context(), p.name))
	expectDead(t, machine.WatchPID(t.Context(), strconv.Itoa(p.Process.Pid)))
}

func TestLivingProcessIsNeverProvedDead(t *testing.T) {
	t.Run("frozen", func(t *testing.T) {
		p := start(t, staysAlive, nil)
		must.Succeed(t, p.Process.Signal(syscall.SIGSTOP))
		expectNoProof(t, machine.Real{}.Watch(t.Context(), p.name))
		expectNoProof(t, machine.WatchPID(t.Context(), strconv.Itoa(p.Process.Pid)))
	})
	t.Run("without its first thread", func(t *testing.T) {
		p := start(t, losesThread, nil)
		await.That(t, "the first thread to exit", func() bool {
			stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Process.Pid))
			return strings.Contains(string(stat), ") Z ") // /proc shows the process as a zombie
		})
		dead := machine.Real{}.Watch(t.Context(), p.name)
		expectNoProof(t, dead)
		_ = p.Process.Kill()
		expectDead(t, dead)
	})
	t.Run("this process", func(t *testing.T) {
		expectNoProof(t, machine.Real{}.Watch(t.Context(), machine.Real{}.Process()))
	})
	t.Run("in another pid namespace", func(t *testing.T) {
		p := start(t, staysAlive, otherNamespace())
		expectNoProof(t, machine.Real{}.Watch(t.Context(), p.name))
		expectNoProof(t, machine.Real{}.Watch(t.Context(), withPID(p.name, 1<<30))) // no process has this PID
	})
	t.Run("in other pid and network namespaces", func(t *testing.T) {
		other := otherNamespace()
		other.Cloneflags |= syscall.CLONE_NEWNET
		p := start(t, staysAlive, other)
		expectNoProof(t, machine.Real{}.Watch(t.Context(), p.name))
	})
	t.Run("with an invalid socket name", func(t *testing.T) {
		p := start(t, staysAlive, otherNamespace())
		expectNoProof(t, machine.Real{}.Watch(t.Context(), p.name+strings.Repeat("x", 200)))
	})
	t.Run("by a thread ID", func(t *testing.T) {
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil || len(threads) < 2 {
			t.Fatalf("got %d threads and error %v, want at least 2 threads", len(threads), err)
		}
		for _, thread := range threads {
			id, _ := strconv.Atoi(thread.Name())
			expectNoProof(t, machine.Real{}.Watch(t.Context(), withPID(machine.Real{}.Process(), id)))
		}
	})
	t.Run("on another machine", func(t *testing.T) {
		p := start(t, staysAlive, nil)
		_ = p.Process.Kill()
		_ = p.Wait() // now neither its PID nor its socket exists
		expectNoProof(t, machine.Real{}.Watch(t.Context(), strings.Replace(p.name, "-", "0", 1)))
	})
	t.Run("with a malformed name", func(t *testing.T) {
		own := machine.Real{}.Process()
		for _, name := range []string{"", " ", "    ", own + " ", own[:len(own)-1] + " x", withPID(own, 0), withPID(own, -1), strings.ReplaceAll(own, " ", "  ")} {
			expectNoProof(t, machine.Real{}.Watch(t.Context(), name))
		}
	})
}

// After a container restarts, its processes are in a new PID namespace.
func TestKilledProcessOfAnotherNamespaceIsProvedDead(t *testing.T) {
	p := start(t, staysAlive, otherNamespace())
	_ = p.Process.Kill()
	_ = p.Wait()
	expectDead(t, machine.Real{}.Watch(t.Context(), p.name))
}

func TestPredecessorWithOurPIDIsProvedDead(t *testing.T) {
	p := start(t, staysAlive, nil)
	_ = p.Process.Kill()
	_ = p.Wait()
	expectDead(t, machine.Real{}.Watch(t.Context(), withPID(p.name, os.Getpid())))
}

// The PID may have been reused, or the process may have called exec. The two cases are
// indistinguishable, so the lease must expire.
func TestLivePIDIsNoProofOfDeath(t *testing.T) {
	p := start(t, execs, nil)
	expectNoProof(t, machine.Real{}.Watch(t.Context(), p.name))
}

func TestProofsLeaveNothingBehind(t *testing.T) {
	p, gone := start(t, staysAlive, nil), start(t, staysAlive, otherNamespace())
	_ = gone.Process.Kill()
	_ = gone.Wait()
	descriptors := func() int {
		all, err := os.ReadDir("/proc/self/fd")
		must.Succeed(t, err)
		return len(all)
	}
	_ = machine.Real{}.Process()
	before, goroutines := descriptors(), runtime.NumGoroutine()
	for range 1000 {
		ctx, cancel := context.WithCancel(t.Context())
		_ = machine.Real{}.Watch(ctx, p.name)
		_ = machine.Real{}.Watch(ctx, gone.name)
		cancel()
	}
	await.That(t, "descriptors and goroutines to return to their earlier counts", func() bool { return descriptors() <= before && runtime.NumGoroutine() <= goroutines })
}

func otherNamespace() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
}

// withPID replaces the PID in a process name.
func withPID(name string, pid int) string {
	parts := strings.Fields(name)
	parts[2] = strconv.Itoa(pid)
	return strings.Join(parts, " ")
}
