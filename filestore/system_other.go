//go:build !linux && !darwin

package filestore

import (
	"errors"
	"io/fs"
	"runtime"

	"example.com/leaderelection/contract"
)

// remoteFileSystem refuses every path. Safety depends on exactly one of several concurrent renames
// of a file succeeding, which POSIX guarantees and Windows does not. On the remaining systems,
// network file systems are not detected.
func remoteFileSystem(string) (string, error) {
	return "", &contract.ConfigurationError{
		Problem: "the file store does not support " + runtime.GOOS,
		Remedy:  "run the program on Linux (which includes WSL 2) or macOS, or use another store",
	}
}

// The rest is never reached, and only lets programs compile.

const openDirectory, noFollow = 0, 0

var errReadOnly, errNotDirectory, errNameTooLong, errLinkLoop = errors.ErrUnsupported, errors.ErrUnsupported, errors.ErrUnsupported, errors.ErrUnsupported

func ownerOf(fs.FileInfo) (user, group int) { return -1, -1 }

func locate(string) contract.Location { return contract.Location{} }
