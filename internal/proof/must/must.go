// Package must fails tests by their errors.
package must

import (
	"errors"
	"os/exec"
	"strings"
	"testing"
)

// Succeed ends the test if there is an error.
func Succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Be fails the test unless an error, such as the cause for which work has ended, is the one that is wanted.
func Be(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("it is %v, want %v", err, want)
	}
}

// Run runs a command to its end, and returns what it has printed. If it fails, that ends the test.
func Run(t testing.TB, command *exec.Cmd) []byte {
	t.Helper()
	var complaints strings.Builder
	command.Stderr = &complaints
	output, err := command.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%.2000s%s", command, err, output, &complaints)
	}
	return output
}
