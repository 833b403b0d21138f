// Package must provides test assertions for errors.
package must

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	_ "example.com/leaderelection/internal/testkit/testenv" // hides the contributor's settings
)

// Succeed stops the test if err is not nil.
func Succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Be fails the test unless err matches want.
func Be(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got error %v, want %v", err, want)
	}
}

// Run runs a command and returns its output. It stops the test if the command fails.
func Run(t testing.TB, command *exec.Cmd) []byte {
	t.Helper()
	var stderr strings.Builder
	command.Stderr = &stderr
	output, err := command.Output()
	if err != nil {
		t.Fatalf("running %v: %v\n%.2000s%s", command, err, output, &stderr)
	}
	return output
}
