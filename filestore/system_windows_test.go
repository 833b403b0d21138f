package filestore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/windows"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// The handle stands for a process that is in the middle of os.Rename, or that is about to pass the
// exclusive open of rename. Its own rename could still succeed afterward.
func TestHeadIsNotRenamedWhileAnotherProcessCanRenameIt(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := newCandidate(t, dir, "a").expectBid(contract.Granted)
	handle, err := openHandle(filesOf(t, dir, headPrefix)[0], windows.DELETE, shareAll, 0)
	must.Succeed(t, err)
	_, err = a.Renew(t.Context(), a.lease)
	must.Succeed(t, windows.CloseHandle(handle))
	if _, permanent := errors.AsType[*contract.ConfigurationError](err); permanent || !errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		t.Errorf("got error %v, want a sharing violation as a temporary error", err)
	}
	a.expectRenewal(contract.Granted)
}

func TestRenameDoesNotReplaceADirectory(t *testing.T) {
	t.Parallel()
	from, to := filepath.Join(t.TempDir(), "from"), t.TempDir()
	must.Succeed(t, os.Mkdir(from, 0o700))
	must.Be(t, rename(from, to), fs.ErrExist)
}
