//go:build unix

package run

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"example.com/leaderelection/internal/testkit/must"
)

func TestOnlyAnInheritedInputPipePreventsARepeat(t *testing.T) {
	reader, writer, err := os.Pipe()
	must.Succeed(t, err)
	file, err := os.Open(os.Args[0])
	must.Succeed(t, err)
	t.Cleanup(func() {
		_ = reader.Close()
		_ = writer.Close()
		_ = file.Close()
	})
	inherited := func(file *os.File) int {
		fd, err := unix.Dup(int(file.Fd()))
		must.Succeed(t, err)
		t.Cleanup(func() { _ = unix.Close(fd) })
		return fd
	}
	input, output := inherited(reader), inherited(writer)
	for name, test := range map[string]struct {
		arg       string
		wantError bool
	}{
		"bash's input":            {arg: fmt.Sprintf("/dev/fd/%d", input), wantError: true},
		"zsh's input":             {arg: fmt.Sprintf("--files-from=/proc/self/fd/%d", input), wantError: true},
		"in a script":             {arg: fmt.Sprintf("tee /dev/fd/%d </dev/fd/%d | wc", output, input), wantError: true},
		"an output":               {arg: fmt.Sprintf("--log-file=/dev/fd/%d", output)},
		"a file":                  {arg: fmt.Sprintf("/dev/fd/%d", inherited(file))},
		"this process's own pipe": {arg: fmt.Sprintf("/dev/fd/%d", reader.Fd())},
		"a closed descriptor":     {arg: "/dev/fd/999999"},
	} {
		if err := checkPipedArguments([]string{"job", test.arg}); (err != nil) != test.wantError {
			t.Errorf("%s: got the error %v for %q, want one: %t", name, err, test.arg, test.wantError)
		}
	}
}
