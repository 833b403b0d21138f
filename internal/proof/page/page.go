//go:build unix

// Package page runs what the documents show.
package page

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/proof/must"
)

// Leads expects the first program of a page to be elected, and to end when it is told to. The test is in the
// folder of a module that has all that the program imports.
func Leads(t *testing.T, page string, env ...string) {
	t.Helper()
	program := Block(t, page, "package main")
	source := filepath.Join(t.TempDir(), "main.go")
	must.Succeed(t, os.WriteFile(source, []byte(program), 0o600))
	binary := strings.TrimSuffix(source, ".go")
	must.Run(t, exec.Command("go", "build", "-o", binary, source))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, binary)
	command.Env = append(os.Environ(), env...)
	logged, err := command.StderrPipe()
	must.Succeed(t, err)
	must.Succeed(t, command.Start())
	told := false
	for lines := bufio.NewScanner(logged); lines.Scan(); {
		if t.Log(lines.Text()); strings.Contains(lines.Text(), "scheduling, in term") {
			told = command.Process.Signal(syscall.SIGTERM) == nil
		}
	}
	if err := command.Wait(); err != nil || !told {
		t.Errorf("it was elected: %v; it ended: %v", told, err)
	}
}

// Block returns the first block of a page that begins like that.
func Block(t *testing.T, page, begins string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	must.Succeed(t, err)
	_, rest, found := strings.Cut(string(text), "\n"+begins)
	block, _, closed := strings.Cut(rest, "```\n")
	if !found || !closed {
		t.Fatalf("%s has no block that begins with %q", page, begins)
	}
	return begins + block
}
