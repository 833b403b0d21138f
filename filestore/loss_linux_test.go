package filestore

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/storetest"
)

func TestSurvivesLoss(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(fastDir(t), "store")
	storetest.SurvivesLoss(t, func(*testing.T) contract.Store { return New(dir) }, func(t *testing.T, _ string) {
		must.Succeed(t, os.RemoveAll(dir))
	})
}

// backUp returns a function that copies the directory's current files back, over any that exist.
func backUp(t testing.TB, dir string) (restore func() error) {
	t.Helper()
	files := map[string][]byte{}
	names, err := filepath.Glob(filepath.Join(dir, "*"+electionSuffix, "*"))
	must.Succeed(t, err)
	for _, name := range names {
		if text, err := os.ReadFile(name); err == nil { // a running leader replaces its files
			files[name] = text
		}
	}
	return func() (err error) {
		for name, text := range files {
			err = errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, text, 0o600))
		}
		return err
	}
}

func TestF15NewcomerWaitsAfterAnyLoss(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(dir string, restore func() error) error{
		"head deleted":        func(dir string, _ func() error) error { return os.Remove(filesOf(t, dir, headPrefix)[0]) },
		"election deleted":    func(dir string, _ func() error) error { return os.RemoveAll(filepath.Join(dir, subdirectoryName(key))) },
		"grandparent deleted": func(dir string, _ func() error) error { return os.RemoveAll(filepath.Join(dir, "../..")) },
		"directory moved":     func(dir string, _ func() error) error { return os.Rename(dir, dir+".old") },
		"backup restored":     func(dir string, restore func() error) error { return errors.Join(os.RemoveAll(dir), restore()) },
		"backup copied over":  func(_ string, restore func() error) error { return restore() },
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(fastDir(t), "a", "b", "store")
			leader := newCandidate(t, dir, "leader").expectBid(contract.Granted).release()
			restore := backUp(t, dir)
			leader.expectBid(contract.Granted)
			must.Succeed(t, lose(dir, restore))
			want := contract.Quarantined
			if name == "backup copied over" { // the current head is still there
				want = contract.Held
			}
			newCandidate(t, dir, "newcomer").expectBid(want)
			leader.expectRenewal(contract.Granted)
			if heads := filesOf(t, dir, headPrefix); len(heads) != 1 {
				t.Errorf("got the heads %q, want one", heads)
			}
			leader.release()
			newCandidate(t, dir, "successor").later().expectBid(contract.Granted)
		})
	}
}

// The restored lease has the leader's claim, and seems to have expired.
func TestF15OlderRenewalIsRestored(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	leader := newCandidate(t, dir, "leader").expectBid(contract.Granted)
	restore := backUp(t, dir)
	leader.later().expectRenewal(contract.Granted)
	must.Succeed(t, errors.Join(os.RemoveAll(dir), restore()))
	newCandidate(t, dir, "newcomer").later().expectBid(contract.Quarantined)
}

// Tools such as rsync keep the directories and replace only the files in them.
func TestF15OlderRenewalIsRestoredInPlace(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	leader := newCandidate(t, dir, "leader").expectBid(contract.Granted)
	restore := backUp(t, dir)
	leader.later().expectRenewal(contract.Granted)
	must.Succeed(t, errors.Join(os.Remove(filesOf(t, dir, headPrefix)[0]), restore()))
	newcomer := newCandidate(t, dir, "newcomer").later().expectBid(contract.Quarantined)

	// A frozen leader keeps its mark, which must cause only one quarantine.
	newcomer.shiftClocks(func(r *reading) { r.Uptime += 4 * time.Hour }).expectBid(contract.Granted)
}

// The restored record accounts for the leader's mark, and its quarantine seems to have ended.
func TestF15QuarantineIsRestored(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	leader := newCandidate(t, dir, "leader").expectBid(contract.Granted)
	restore := backUp(t, dir)
	must.Succeed(t, errors.Join(os.RemoveAll(dir), restore()))
	newCandidate(t, dir, "follower").expectBid(contract.Held)
	restore = backUp(t, dir)
	leader.later().expectRenewal(contract.Granted)
	must.Succeed(t, errors.Join(os.RemoveAll(dir), restore()))
	newCandidate(t, dir, "newcomer").later().expectBid(contract.Quarantined)
}

// The leader is frozen past the end of its lease, and the record of its successor is then lost.
func TestF15LateRenewalReplacesARestoredRecord(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	slow := newCandidate(t, dir, "slow").expectBid(contract.Granted)
	slow.at("staged", func() {
		restore := backUp(t, dir)
		newCandidate(t, dir, "rival").later().expectBid(contract.Granted)
		must.Succeed(t, errors.Join(os.Remove(filesOf(t, dir, headPrefix)[0]), restore()))
		slow.later()
	})
	if state, err := slow.Renew(t.Context(), slow.lease); err == nil && state.Verdict == contract.Granted {
		t.Error("the renewal was granted, want it refused because the rival has the lease")
	}
}

func TestF15LeaderKeepsItsMarkIfARenewalFails(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(fastDir(t), "store")
	leader := newCandidate(t, dir, "leader").expectBid(contract.Granted)
	must.Succeed(t, os.RemoveAll(dir))
	leader.at("written", func() { must.Succeed(t, os.RemoveAll(dir)) })
	if _, err := leader.Renew(t.Context(), leader.lease); err == nil {
		t.Error("the renewal succeeded, want an error because its record was deleted")
	}
	newCandidate(t, dir, "newcomer").expectBid(contract.Quarantined)
}

func TestFrozenFormerLeaderDoesNotDelayAHandover(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	newCandidate(t, dir, "frozen").expectBid(contract.Granted)
	successor := newCandidate(t, dir, "successor").later().expectBid(contract.Granted)
	successor.expectRenewal(contract.Granted)
	successor.expectRenewal(contract.Granted)
	successor.release()
	newCandidate(t, dir, "next").later().expectBid(contract.Granted)
}

// A candidate that has cached the restored record sends its write without loading first.
func TestF15CachedRecordIsRestored(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	earlier := newCandidate(t, dir, "earlier").expectBid(contract.Granted).release()
	restore := backUp(t, dir)
	newCandidate(t, dir, "leader").expectBid(contract.Granted)
	must.Succeed(t, errors.Join(os.RemoveAll(dir), restore()))
	earlier.expectBid(contract.Quarantined)
}

func TestF15LossIsDetectedThroughASymbolicLink(t *testing.T) {
	t.Parallel()
	parent, link := fastDir(t), filepath.Join(fastDir(t), "link")
	must.Succeed(t, errors.Join(os.Mkdir(parent+"/store", 0o700), os.Symlink(parent+"/store", link)))
	newCandidate(t, link, "leader").expectBid(contract.Granted)
	must.Succeed(t, os.RemoveAll(parent+"/store"))
	newCandidate(t, parent+"/store", "newcomer").expectBid(contract.Quarantined)
}

func TestF15LossDuringAGrant(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		step     string
		restores bool
		rivalOut bool
	}{
		"the rival's record replaces the grant": {step: "written"},
		"the rival has already finished":        {step: "written", rivalOut: true},
		"the grant replaces a restored record":  {step: "staged", restores: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := fastDir(t)
			slow := newCandidate(t, dir, "slow").expectBid(contract.Granted).release()
			slow.at(test.step, func() {
				restore := backUp(t, dir)
				must.Succeed(t, os.RemoveAll(dir))
				rival := newCandidate(t, dir, "rival").expectBid(contract.Granted)
				if test.restores {
					must.Succeed(t, errors.Join(os.RemoveAll(dir), restore()))
				}
				if test.rivalOut {
					rival.release()
				}
			})
			if state, err := slow.bid(contract.Job{}); err == nil && state.Verdict == contract.Granted {
				t.Error("both candidates were granted the lease, want only the rival")
			}
		})
	}
}

func TestDeletionWithoutALiveLeaseCausesNoWait(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(fastDir(t), "store")
	a := newCandidate(t, dir, "a").expectBid(contract.Granted)
	a.expectRenewal(contract.Granted)
	a.release()
	must.Succeed(t, os.RemoveAll(dir))
	newCandidate(t, dir, "b").expectBid(contract.Granted).exit()
	must.Succeed(t, os.RemoveAll(dir))
	c := newCandidate(t, dir, "c")
	c.lease.TTL = 50 * time.Millisecond
	c.expectBid(contract.Granted)
	await.That(t, "the mark expires with the lease", func() bool {
		marks, err := c.directory.election(key).heldMarks()
		return err == nil && len(marks) == 0
	})
}

// The kernel merges adjacent locks of one descriptor, and a merged lock is not a mark.
func TestMarksAreNeverAdjacent(t *testing.T) {
	for range 1000 {
		if mark := newMark(); mark%2 != 0 || mark <= 0 || mark >= markRange {
			t.Fatalf("got the mark %d, want an even number between 0 and %d", mark, markRange)
		}
	}
}

func TestLeaseNeedsOneDescriptor(t *testing.T) {
	dir := fastDir(t)
	descriptors := func() int { return len(namesIn(t, "/proc/self/fd")) }
	newCandidate(t, dir, "a").expectBid(contract.Granted)
	before := descriptors()
	for i := range 20 {
		c := newCandidate(t, dir, "a")
		c.lease.Key = strconv.Itoa(i)
		c.expectBid(contract.Granted)
	}
	if after := descriptors(); after > before+20 {
		t.Errorf("20 more leases need %d more descriptors, want 20", after-before)
	}
}

// Another process sees the locks only through the kernel, and not in this process's table.
func TestSharedLockLastsUntilItsLastHolderUnlocks(t *testing.T) {
	t.Parallel()
	a := anchor{fastDir(t), offsetOf(key)}
	dir, err := os.Open(a.path)
	must.Succeed(t, err)
	defer dir.Close()
	expectLocked := func(mark int64, want bool) {
		t.Helper()
		lock := unix.Flock_t{Type: unix.F_WRLCK, Start: a.offset + mark, Len: 1}
		must.Succeed(t, unix.FcntlFlock(dir.Fd(), unix.F_OFD_GETLK, &lock))
		if got := lock.Type != unix.F_UNLCK; got != want {
			t.Errorf("mark %d: got locked = %t, want %t", mark, got, want)
		}
	}
	lock := func(mark int64) func() {
		unlock, err := a.lock(mark)
		must.Succeed(t, err)
		return unlock
	}
	first, second, other := lock(2), lock(2), lock(4)
	first()
	expectLocked(2, true)
	second()
	expectLocked(2, false)
	expectLocked(4, true)

	must.Succeed(t, unix.FcntlFlock(dir.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: a.offset + 6, Len: 1}))
	if marks, err := a.locked(); err != nil || !slices.Equal(marks, []int64{4, 6}) {
		t.Errorf("got the marks %v and error %v, want this process's mark 4 and the other's mark 6", marks, err)
	}
	other()
	expectLocked(4, false)
}
