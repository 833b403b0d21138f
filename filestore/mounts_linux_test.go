package filestore

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// smallDisk reruns the test in its own mount namespace, where it returns a small, empty file
// system. In the original process, it returns "" once that run has finished.
func smallDisk(t *testing.T) string {
	t.Helper()
	const variable = "FILESTORE_TEST_DISK"
	if dir := os.Getenv(variable); dir != "" {
		if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
			t.Skip("cannot mount a file system:", err)
		}
		return dir
	}
	t.Parallel()
	command := exec.Command(os.Args[0], "-test.v", "-test.timeout=5m", "-test.run=^"+t.Name()+"$")
	command.Env = append(os.Environ(), variable+"="+t.TempDir())
	command.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	output, err := command.CombinedOutput()
	if _, failed := errors.AsType[*exec.ExitError](err); failed {
		t.Fatalf("%v:\n%s", err, output)
	} else if err != nil || strings.Contains(string(output), "--- SKIP") {
		t.Skipf("mount namespaces are unavailable: %v\n%s", err, output)
	}
	return ""
}

func TestFullDiskCorruptsNothing(t *testing.T) {
	disk := smallDisk(t)
	if disk == "" {
		return
	}
	dir, filler := filepath.Join(disk, "store"), filepath.Join(disk, "filler")
	a, other := newCandidate(t, dir, "a").expectBid(contract.Granted), newCandidate(t, dir, "other")
	other.lease.Key = "new election"
	_ = os.WriteFile(filler, make([]byte, 2<<20), 0o600)
	_, renewErr := a.Renew(t.Context(), a.lease)
	_, createErr := other.bid(contract.Job{})
	for _, err := range []error{renewErr, createErr} {
		if _, permanent := errors.AsType[*contract.ConfigurationError](err); permanent || !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("got error %v, want ENOSPC as a temporary error", err)
		}
	}
	newCandidate(t, dir, "b").expectBid(contract.Held)
	if records := filesOf(t, dir, recordPrefix); len(records) != 1 || len(namesIn(t, dir)) != 1 {
		t.Errorf("the failed writes left %q and %q, want one election with one record", namesIn(t, dir), records)
	}
	must.Succeed(t, os.Remove(filler))
	a.expectRenewal(contract.Granted)
	other.expectBid(contract.Granted)
}

// A file system that is unsafe for a grant is unsafe for a renewal too.
func TestUnusableFileSystemRefusesBidsAndRenewals(t *testing.T) {
	disk := smallDisk(t)
	if disk == "" {
		return
	}
	a := newCandidate(t, disk, "a").expectBid(contract.Granted)
	expectRefusals := func(problem string) {
		t.Helper()
		_, err := a.Renew(t.Context(), a.lease)
		expectConfigurationError(t, err, problem)
		for _, dir := range []string{disk, filepath.Join(disk, "not", "created")} {
			_, err = newCandidate(t, dir, "b").bid(contract.Job{})
			expectConfigurationError(t, err, problem)
		}
	}
	const tmpfs = 0x01021994
	remoteFileSystems[tmpfs] = "NFS" // no other test runs in this process
	expectRefusals("network or shared file system (NFS)")
	delete(remoteFileSystems, tmpfs)

	must.Succeed(t, syscall.Mount("", disk, "", syscall.MS_REMOUNT|syscall.MS_BIND|syscall.MS_RDONLY, ""))
	expectRefusals("read-only file system")
	state, err := New(disk).Read(t.Context(), a.lease.Candidate)
	a.expect("Read", state, err, contract.Held)
}

// Containers mount a volume at different paths.
func TestF15LossIsDetectedThroughAnotherMount(t *testing.T) {
	disk := smallDisk(t)
	if disk == "" {
		return
	}
	volume, mounted := filepath.Join(disk, "volume"), filepath.Join(disk, "mounted")
	must.Succeed(t, errors.Join(os.Mkdir(volume, 0o700), os.Mkdir(mounted, 0o700), syscall.Mount(volume, mounted, "", syscall.MS_BIND, "")))
	newCandidate(t, volume+"/store", "leader").expectBid(contract.Granted)
	must.Succeed(t, os.RemoveAll(volume+"/store"))
	newCandidate(t, mounted+"/store", "newcomer").expectBid(contract.Quarantined)
}

// Two sandboxes have private directories at the same path, as with systemd's BindPaths=.
func TestSeparateStoresAtTheSamePathAreIndependent(t *testing.T) {
	disk := smallDisk(t)
	if disk == "" {
		return
	}
	if mountOf(disk) == 0 {
		t.Skip("the kernel does not report mount IDs")
	}
	state := filepath.Join(disk, "state")
	must.Succeed(t, os.Mkdir(state, 0o700))
	for _, sandbox := range []string{"production", "staging"} {
		private := filepath.Join(disk, sandbox)
		must.Succeed(t, errors.Join(os.Mkdir(private, 0o700), syscall.Mount(private, state, "", syscall.MS_BIND, "")))
		newCandidate(t, state+"/elections", sandbox).expectBid(contract.Granted)
	}
}
