//go:build !linux && !darwin && !windows

package filestore

import (
	"errors"
	"runtime"

	"example.com/leaderelection/contract"
)

// remoteFileSystem refuses every path, because network file systems are not detected here.
func remoteFileSystem(string) (string, error) {
	return "", &contract.ConfigurationError{
		Problem: "the file store does not support " + runtime.GOOS,
		Remedy:  "run the program on Linux, macOS or Windows, or use another store",
	}
}

// The rest is never reached, and only lets programs compile.

var errReadOnly, errNotDirectory, errNameTooLong, errLinkLoop = errors.ErrUnsupported, errors.ErrUnsupported, errors.ErrUnsupported, errors.ErrUnsupported

func rename(string, string) error        { return errors.ErrUnsupported }
func retry(operation func() error) error { return operation() }
func touch(string) error                 { return errors.ErrUnsupported }
func syncDirectory(string) error         { return errors.ErrUnsupported }
func checkWritable(string) error         { return errors.ErrUnsupported }
func locate(string) contract.Location    { return contract.Location{} }
func clockID() string                    { return "" }
