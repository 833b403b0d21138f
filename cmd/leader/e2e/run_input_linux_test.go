package e2e

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// inputJob logs the lines that it reads, or "-" with the argument "ignore". Its first $WAITS runs
// then wait to be interrupted.
const inputJob = `#!/bin/sh
if [ "${1-}" = ignore ]; then lines=-; else lines=$(tr -d '\n'); fi
echo "[$lines]" >>log
[ "$(wc -l <log)" -gt "${WAITS:-1}" ] || exec sleep 1000
`

// startLine starts a shell command line in a new directory, which has inputJob as "job" and a file
// "list" with three lines. In the command line, "$0" is leader.
func startLine(t *testing.T, url, line string) (shell *process, dir string) {
	t.Helper()
	dir = t.TempDir()
	write(t, dir, "job", inputJob, 0o700)
	write(t, dir, "list", "a\nb\nc\n", 0o600)
	cmd := exec.Command("sh", "-c", line, os.Args[0])
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LEADER_STORE="+url, "LEADER_KEY=input", "LEADER_TTL=1m", "LEADER_RETRY=200ms")
	return startCommand(t, cmd), dir
}

// interruptRun waits until inputJob has run n times, and interrupts it.
func interruptRun(t *testing.T, url, dir string, n int) {
	t.Helper()
	await(t, "the job to read its input", func() bool { return strings.Count(contentOf(dir+"/log"), "\n") == n })
	ask(t, url, 0, "pause", "--key", "input", "--timeout", testTimeout.String())
	ask(t, url, 0, "resume", "--key", "input")
}

func wordsOf(file string) string { return strings.Join(strings.Fields(contentOf(file)), " ") }

func TestInterruptedCommandReadsItsInputAgain(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ line, want string }{
		"once":                    {line: `exec "$0" once --per 1h -- ./job <list`, want: "[abc] [abc]"},
		"run":                     {line: `exec "$0" run -- ./job <list`, want: "[abc] [abc]"},
		"interrupted twice":       {line: `WAITS=2 exec "$0" run -- ./job <list`, want: "[abc] [abc] [abc]"},
		"from the middle":         {line: `exec <list; read first; exec "$0" run -- ./job`, want: "[bc] [bc]"},
		"a removed file":          {line: `exec <list; rm list; exec "$0" run -- ./job`, want: "[abc] [abc]"},
		"an empty pipe like cron": {line: `true | { cat; "$0" once --per 1h -- ./job; }`, want: "[] []"},
		"an unread pipe":          {line: `mkfifo done; { cat list; exec >&-; : >done; } | { cat done; "$0" once --per 1h -- ./job ignore; }`, want: "[-] [-]"},
		"like >(...)":             {line: `"$0" once --per 1h -- ./job --log-file=/dev/fd/7 <list 7>&1 | cat`, want: "[abc] [abc]"},
		"a pipe remains a stream": {line: `cat list | "$0" run -- ./job`, want: "[abc] []"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := redisWithoutQuarantine(t).URL()
			shell, dir := startLine(t, url, test.line)

			for n := range strings.Count(test.want, " ") {
				interruptRun(t, url, dir, n+1)
			}

			shell.expectStatus(0)
			if got := wordsOf(dir + "/log"); got != test.want {
				t.Errorf("the runs read %s, want %s", got, test.want)
			}
		})
	}
}

// The shell reads on while the job runs. Descriptor 3 defeats the shell's redirection of a
// background command to /dev/null.
func TestRepeatedCommandDoesNotRewindTheShellsInput(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	shell, dir := startLine(t, url, `exec <list 3<&0
		"$0" once --per 1h -- ./job ignore <&3 &
		for _ in $(seq 4000); do [ -s log ] && break; sleep 0.01; done
		read first && echo "$first"
		wait
		cat`)
	shell.awaitOutput("a\n")

	interruptRun(t, url, dir, 1)

	shell.expect(0, "a\nb\nc\n")
}

// Until a command has read something, the shell must see what its repeat consumes.
func TestUnreadInputStaysSharedWithTheShell(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	shell, dir := startLine(t, url, `exec <list; "$0" run -- sh -c './job ignore && read first' && cat`)

	interruptRun(t, url, dir, 1)

	shell.expect(0, "b\nc\n")
}

func TestRestartContinuesInTheInput(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	_, dir := startLine(t, url, `exec "$0" run --restart -- sh -c 'read line && echo "$line" | ./job' <list`)

	interruptRun(t, url, dir, 1)

	await(t, "the last line", func() bool { return strings.Contains(contentOf(dir+"/log"), "[c]") })
	if got, want := wordsOf(dir+"/log"), "[a] [a] [b] [c]"; got != want {
		t.Errorf("the runs read %s, want %s", got, want)
	}
}

func TestOnlyRestartSkipsALineOnWhichTheCommandHangs(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, test := range map[string]struct{ flags, want string }{
		"with --restart":    {flags: "--restart", want: "[a] [b]"},
		"without --restart": {want: "[a] [a]"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const worker = `sh -c '` + printSocket + `read line && echo "$line" | WAITS=2 ./job'`
			line := `exec "$0" run --watchdog 1m ` + test.flags + ` -- ` + worker + ` <list`
			leader, dir := startLine(t, redisWithoutQuarantine(t).URL(), line)
			await(t, "the first line", func() bool { return wordsOf(dir+"/log") == "[a]" })

			leader.notify("WATCHDOG=trigger")

			await(t, "the second start", func() bool { return strings.Count(contentOf(dir+"/log"), "\n") == 2 })
			if got := wordsOf(dir + "/log"); got != test.want {
				t.Errorf("the runs read %s, want %s", got, test.want)
			}
		})
	}
}

// A user namespace without mappings takes away root's right to open any file.
func skipWithoutUserNamespace(t *testing.T) {
	t.Helper()
	if out, err := exec.Command("unshare", "--user", os.Args[0], "version").CombinedOutput(); err != nil {
		t.Skipf("namespaces are not available: %v, %s", err, out)
	}
}

func TestInputThatCannotBeOpenedAgainIsNotRewound(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	skipWithoutUserNamespace(t)
	url := redisWithoutQuarantine(t).URL()
	shell, dir := startLine(t, url, `exec <list; chmod 0 list; exec unshare --user "$0" run -- ./job`)

	interruptRun(t, url, dir, 1)

	shell.expect(0, "", "could not rewind standard input", "permission denied")
	if got, want := wordsOf(dir+"/log"), "[abc] []"; got != want {
		t.Errorf("the runs read %s, want %s", got, want)
	}
}

func TestJobIsNotRepeatedWithTheRestOfItsInput(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const job = `"$0" once --per 1h --output-on-failure -- ./job`
	for name, test := range map[string]struct{ line, reason string }{
		"a pipe":                 {line: `cat list | ` + job, reason: "it is a pipe"},
		"a pipe with a writer":   {line: `mkfifo fifo; exec 3<>fifo; cat list >&3; exec "$0" once --per 1h -- sh -c 'head -n 3 | ./job' <fifo`, reason: "it is a pipe"},
		"like <(...)":            {line: `cat list | "$0" once --per 1h -- sh -c './job <"$0"' /dev/fd/7 7<&0 </dev/null`, reason: "/dev/fd/7 is a pipe"},
		"a file that is revoked": {line: `exec <list; chmod 0 list; exec unshare --user ` + job, reason: "permission denied"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if strings.Contains(test.line, "unshare") {
				skipWithoutUserNamespace(t)
			}
			url := redisWithoutQuarantine(t).URL()
			shell, dir := startLine(t, url, test.line)

			interruptRun(t, url, dir, 1)

			shell.expect(exit.Interrupted, "", "cannot be read again", test.reason)
			if got, want := wordsOf(dir+"/log"), "[abc]"; got != want {
				t.Errorf("the runs read %s, want %s", got, want)
			}
			if history := ask(t, url, 0, "history", "--key", "input"); strings.Contains(history, "could not run") {
				t.Errorf("the history has a term in which nothing ran:\n%s", history)
			}
			startOn(t, url, "once", "--key", "input", "--per", "1h", "--", "echo", "ran").expect(0, "ran\n")
		})
	}
}

// Node's execSync passes a socket, shuts down its own writing, and keeps the socket open.
func TestJobIsRepeatedUnlessItHasReadFromAnEndedSocket(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		input, want string
		status      int
	}{
		"no input":   {want: "[] []"},
		"some input": {input: "abc", want: "[abc]", status: exit.Interrupted},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := redisWithoutQuarantine(t).URL()
			dir := t.TempDir()
			write(t, dir, "job", inputJob, 0o700)
			cmd := exec.Command("sh", "-c", `exec "$0" once --store "$1" --key input --ttl 1m --per 1h -- ./job <&3`, os.Args[0], url)
			cmd.Dir = dir
			cmd.ExtraFiles = []*os.File{endedSocket(t, test.input)}
			leader := startCommand(t, cmd)

			interruptRun(t, url, dir, 1)

			leader.expectStatus(test.status)
			if got := wordsOf(dir + "/log"); got != test.want {
				t.Errorf("the runs read %s, want %s", got, test.want)
			}
		})
	}
}

// endedSocket returns a socket whose peer has sent input and shut down its writing.
func endedSocket(t *testing.T, input string) *os.File {
	t.Helper()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	must.Succeed(t, err)
	socket := os.NewFile(uintptr(fds[0]), "socket")
	peer := os.NewFile(uintptr(fds[1]), "peer")
	t.Cleanup(func() {
		_ = socket.Close()
		_ = peer.Close()
	})
	_, err = peer.WriteString(input)
	must.Succeed(t, err)
	must.Succeed(t, syscall.Shutdown(fds[1], syscall.SHUT_WR))
	return socket
}
