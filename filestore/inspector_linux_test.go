package filestore

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"reflect"
	"syscall"
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// countOpens returns how often action opens the given directories and the files in them.
func countOpens(t *testing.T, action func(), dirs ...string) (opens int) {
	t.Helper()
	fd, err := syscall.InotifyInit1(syscall.IN_CLOEXEC | syscall.IN_NONBLOCK)
	if err != nil {
		t.Skip("inotify is not available")
	}
	defer func() { _ = syscall.Close(fd) }()
	for _, dir := range dirs {
		// The kernel merges equal events unless another one separates them.
		_, err := syscall.InotifyAddWatch(fd, dir, syscall.IN_OPEN|syscall.IN_CLOSE)
		must.Succeed(t, err)
	}
	action()
	events := make([]byte, 64<<10)
	n, err := syscall.Read(fd, events)
	must.Succeed(t, err)
	for at := 0; at < n; {
		mask := binary.NativeEndian.Uint32(events[at+4:])
		nameLength := int(binary.NativeEndian.Uint32(events[at+12:]))
		isReportedTwice := mask&syscall.IN_ISDIR != 0 && nameLength > 0 // by a subdirectory and its parent
		if mask&syscall.IN_OPEN != 0 && !isReportedTwice {
			opens++
		}
		at += syscall.SizeofInotifyEvent + nameLength
	}
	return opens
}

func TestListingAnElectionOpensFewFiles(t *testing.T) {
	parent := fastDir(t)
	dir := filepath.Join(parent, "store")
	newCandidate(t, dir, "a").expectBid(contract.Granted).release()
	viewer := New(dir)

	opens := countOpens(t, func() {
		_, err := viewer.Elections(t.Context())
		must.Succeed(t, err)
		_, err = viewer.Inspect(t.Context(), key, 5)
		must.Succeed(t, err)
	}, parent, dir, viewer.directory.election(key).dir)

	if most := 1 + 5; opens > most { // the store directory is opened once for all elections
		t.Errorf("got %d opens, want at most %d", opens, most)
	}
}

// separateReads hides LoadWithHistory, so that an inspection also queries the file locks.
type separateReads struct {
	register.Register
	register.Inspector
	register.Locator
}

func TestInspectionNeedsNoFileLocks(t *testing.T) {
	for name, change := range map[string]func(t *testing.T, e election, backup string){
		"no change": func(*testing.T, election, string) {},
		"a deletion": func(t *testing.T, e election, _ string) {
			must.Succeed(t, os.RemoveAll(e.path))
		},
		"a restore": func(t *testing.T, e election, backup string) {
			must.Succeed(t, os.RemoveAll(e.path))
			must.Succeed(t, os.CopyFS(e.path, os.DirFS(backup)))
		},
		"a damaged record": func(t *testing.T, e election, _ string) {
			s, err := e.readRecord(t.Context())
			must.Succeed(t, err)
			must.Succeed(t, os.WriteFile(e.file(recordPrefix+s.version), []byte("{"), 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(fastDir(t), "store")
			backup := t.TempDir()
			newCandidate(t, dir, "a").expectBid(contract.Granted).release()
			must.Succeed(t, os.CopyFS(backup, os.DirFS(dir)))
			newCandidate(t, dir, "b").expectBid(contract.Granted)
			newCandidate(t, dir, "c").expectBid(contract.Held)
			d := newDirectory(dir)
			change(t, d.election(key), backup)
			now := readClocks()
			d.now = func() reading { return now }

			got, err := register.New(d).Inspect(t.Context(), key, 5)
			must.Succeed(t, err)
			want, err := register.New(separateReads{d, d, d}).Inspect(t.Context(), key, 5)
			must.Succeed(t, err)
			if !reflect.DeepEqual(got, want) {
				t.Errorf("got  %+v\nwant %+v", got, want)
			}

			// A bid must not trust the entry that its Store has cached from an inspection.
			newcomer := newCandidate(t, dir, "d")
			_, err = newcomer.Inspect(t.Context(), key, 5)
			must.Succeed(t, err)
			if state, err := newcomer.bid(contract.Job{}); err != nil || state.Verdict == contract.Granted {
				t.Errorf("got the verdict %v and the error %v while b leads, want no lease", state.Verdict, err)
			}
		})
	}
}
