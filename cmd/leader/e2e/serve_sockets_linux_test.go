//go:build !race

// The race detector multiplies the memory that this test measures.

package e2e

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// deploy/kubernetes/sidecar.yaml allows the sidecar 64Mi, and requests can pile up.
func TestLeadNeedsLittleMemoryInAPodWithManySockets(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const (
		address           = "127.0.0.1:1024" // the namespace has no other programs
		processes         = 10
		socketsPerProcess = 5_000
		limit             = 5_000 // kB
	)
	var descriptors unix.Rlimit
	must.Succeed(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &descriptors))
	if descriptors.Cur < 3*socketsPerProcess {
		t.Skipf("needs %d file descriptors, but the limit is %d", 3*socketsPerProcess, descriptors.Cur)
	}
	// Go raises its own limit at startup, but passes it on to children only after a call of Setrlimit.
	must.Succeed(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &descriptors))
	enterNewNetwork(t)
	var log output
	sidecar := exec.Command(os.Args[0], "serve", "--attended", "--store", "file://"+servertest.Dir(t), "--key", "app", "--listen", address)
	sidecar.Stderr = &log
	startOnThisThread(t, sidecar)

	// lead sends a request for an application that holds the connection and the given other files.
	lead := func(files []*os.File) {
		var conn net.Conn
		await(t, "the sidecar to listen", func() bool {
			conn, _ = net.Dial("tcp", address)
			return conn != nil
		})
		defer conn.Close()
		shared, err := conn.(*net.TCPConn).File()
		must.Succeed(t, err)
		application := startHolder(t, append(files, shared))
		must.Succeed(t, conn.SetDeadline(time.Now().Add(testTimeout)))
		_, err = fmt.Fprintf(conn, "GET /lead?pid=%d HTTP/1.1\r\nHost: localhost\r\n\r\n", application.Pid)
		must.Succeed(t, err)
		for lines := bufio.NewScanner(conn); !strings.HasPrefix(lines.Text(), "lead "); {
			if !lines.Scan() {
				t.Fatalf("the application was not elected: %v\n%s", lines.Err(), log.String())
			}
		}
		_ = application.Kill()
	}
	lead(nil) // the first term allocates memory too
	for n := range processes - 1 {
		startHolder(t, listeningSockets(t, n, socketsPerProcess))
	}
	before := anonymousMemory(t, sidecar.Process.Pid)

	lead(listeningSockets(t, processes-1, socketsPerProcess))

	if strings.Contains(log.String(), "cannot verify") {
		t.Errorf("got the log\n%s\nwant the sidecar to find the application's socket", log.String())
	}
	added := anonymousMemory(t, sidecar.Process.Pid) - before
	t.Logf("the request added %d kB", added)
	if added > limit {
		t.Errorf("the request added %d kB to the sidecar's memory, want at most %d", added, limit)
	}
}

// enterNewNetwork moves the test's goroutine to its own network namespace, so that its sockets slow
// down no other test. The goroutine's thread is never unlocked, and therefore ends with the test.
func enterNewNetwork(t *testing.T) {
	t.Helper()
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Skipf("needs root to create a network namespace: %v", err)
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	must.Succeed(t, err)
	defer unix.Close(socket)
	loopback, err := unix.NewIfreq("lo")
	must.Succeed(t, err)
	loopback.SetUint16(unix.IFF_UP)
	must.Succeed(t, unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback))
}

// startOnThisThread starts a process in the caller's network namespace. startCommand cannot do that,
// because it uses another thread.
func startOnThisThread(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	cmd.SysProcAttr = &unix.SysProcAttr{Pdeathsig: unix.SIGKILL}
	must.Succeed(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}

// startHolder passes the files to a new process that does nothing, and closes them in this one.
func startHolder(t *testing.T, files []*os.File) *os.Process {
	t.Helper()
	holder := exec.Command("sleep", "3600")
	holder.ExtraFiles = files
	startOnThisThread(t, holder)
	for _, file := range files {
		_ = file.Close()
	}
	return holder.Process
}

// listeningSockets returns sockets of the kind that is cheapest to create. Each batch has its own ports.
func listeningSockets(t *testing.T, batch, count int) (sockets []*os.File) {
	t.Helper()
	for i := range count {
		socket, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		must.Succeed(t, err)
		sockets = append(sockets, os.NewFile(uintptr(socket), "listener"))
		must.Succeed(t, unix.Bind(socket, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 2}, Port: 2000 + batch*count + i}))
		must.Succeed(t, unix.Listen(socket, 1))
	}
	return sockets
}

// anonymousMemory returns the resident size of the process's heap and stacks, in kB.
func anonymousMemory(t *testing.T, pid int) (size int) {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	must.Succeed(t, err)
	_, line, _ := strings.Cut(string(status), "RssAnon:")
	_, err = fmt.Sscan(line, &size)
	must.Succeed(t, err)
	return size
}
