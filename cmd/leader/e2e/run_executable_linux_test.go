package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
)

// The kernel says of most of these that the file itself does not exist.
func TestWhyAScriptOrAProgramCannotBeStarted(t *testing.T) {
	t.Parallel()
	path, err := exec.LookPath("true")
	must.Succeed(t, err)
	program, err := os.ReadFile(path)
	must.Succeed(t, err)
	server := settledRedis(t)
	for name, test := range map[string]struct {
		content string
		status  int
		says    string
	}{
		"saved on Windows":          {"#!/bin/sh\r\necho hi\r\n", 127, `needs "/bin/sh\r": file does not exist (the script has Windows line endings)`},
		"by env, saved on Windows":  {"#!/usr/bin/env python3\r\nprint()\r\n", 127, `needs "python3\r": file does not exist (the script has Windows line endings)`},
		"commands of Windows":       {"echo hi\r\n", 126, "the script has Windows line endings"},
		"with a byte-order mark":    {"\uFEFF#!/bin/sh\necho hi\n", 126, "byte-order mark"},
		"in UTF-16":                 {"\xff\xfe#\x00!\x00/\x00", 126, "save it as UTF-8"},
		"its interpreter is gone":   {"#! /no/such/python2 -u\nprint 1\n", 127, `needs "/no/such/python2": file does not exist`},
		"built for another system":  {string(bytes.Replace(program, []byte("/ld-"), []byte("/no-"), 1)), 127, "/no-"},
		"for another processor":     {"\x7fELF\x02\x01\x01\x00 and so on", 126, "exec format error"},
		"empty":                     {"", 126, "is empty"},
		"without a first line":      {"echo \"$1\"; exit 3\n", 3, ""},
		"with one, and with spaces": {"#! \t/bin/sh -e\necho \"$1\"; exit 3\n", 3, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := write(t, t.TempDir(), "job", test.content, 0o700)
			i := startRun(t, server.URL(), "--key", name, "--ttl", "1m", file, "one argument")
			if status := i.status(); status != test.status || !strings.Contains(i.stderr.String(), test.says) || (i.stdout.String() == "one argument\n") != (status == 3) {
				t.Errorf("exit status %d, printed %s%s", status, i.stdout.String(), i.stderr.String())
			}
		})
	}
}

// Without its own /proc, leader could release the lease while what the command has left running still works.
func TestF31NothingIsStartedWithoutAProcOfItsOwn(t *testing.T) {
	t.Parallel()
	const missing = `mount -t tmpfs none /proc && exec "$0" "$@"`
	for name, test := range map[string]struct {
		place []string
		args  []string
		says  string
	}{
		"of another namespace":  {[]string{"--pid", "--fork", "--kill-child"}, []string{"run", "--wait", "1s", "--", "echo", "ran"}, "/proc belongs to another PID namespace"},
		"missing":               {[]string{"--mount", "sh", "-c", missing}, []string{"run", "--wait", "1s", "--", "echo", "ran"}, "/proc is not mounted"},
		"missing for a sidecar": {[]string{"--mount", "sh", "-c", missing}, []string{"serve", "--attended"}, "--attended needs Linux with /proc mounted"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			place := slices.Concat([]string{"--user", "--map-root-user"}, test.place)
			if out, err := exec.Command("unshare", slices.Concat(place, []string{"true"})...).CombinedOutput(); err != nil {
				t.Skipf("no namespaces here: %v, %s", err, out)
			}
			i := startProgram(t, "unshare", []string{"LEADER_STORE=" + nobodyListens}, slices.Concat(place, []string{os.Args[0]}, test.args)...)
			i.expect(exit.Failed, "", test.says)
		})
	}
}

func TestF31NothingIsStartedWhereAFilterRefusesToAdoptOrphans(t *testing.T) {
	t.Parallel()
	for refusal, remedy := range map[unix.Errno]string{unix.EPERM: "seccomp filter", unix.EINVAL: "emulators such as QEMU"} {
		t.Run(remedy, func(t *testing.T) { expectRemedyForPrctl(t, refusal, remedy) })
	}
}

func expectRemedyForPrctl(t *testing.T, refusal unix.Errno, remedy string) {
	runtime.LockOSThread() // for good: the filter holds for this thread, which ends with the test, and for what it starts
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jf: 1, K: unix.SYS_PRCTL},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(refusal)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
	if err == nil {
		err = unix.Prctl(unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)), 0, 0)
	}
	if err != nil {
		t.Skipf("no filters here: %v", err)
	}
	cmd := exec.Command(os.Args[0], "run", "--store", nobodyListens, "--wait", "1s", "echo", "ran")
	said, _ := cmd.CombinedOutput()
	if status := cmd.ProcessState.ExitCode(); status != exit.Failed || !strings.Contains(string(said), "prctl failed") || !strings.Contains(string(said), remedy) {
		t.Errorf("exit status %d, printed %s", status, said)
	}
}
