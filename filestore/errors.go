package filestore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"example.com/leaderelection/contract"
)

// explain wraps err. If retrying cannot help, the result is a [*contract.ConfigurationError] that
// names the directory and a remedy. A nil or already explained error is returned unchanged.
func (d *directory) explain(err error) error {
	if _, explained := errors.AsType[*contract.ConfigurationError](err); explained || err == nil {
		return err
	}
	problem := func(problem, remedy string) error {
		return &contract.ConfigurationError{Problem: fmt.Sprintf(problem, d.path), Remedy: remedy, Err: err}
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		if subdirectory := d.subdirectoryOf(err); subdirectory != "" && checkWritable(d.path) == nil {
			return &contract.ConfigurationError{
				Problem: "this user may write to the store directory, but may not use the election in " + subdirectory,
				Remedy:  d.subdirectoryRemedy(subdirectory), Err: err,
			}
		}
		return problem("this user may not use the store directory %s",
			"choose a directory that the user can read and write, or share this one and everything in it as described in docs/stores/files.md")
	case errors.Is(err, errReadOnly):
		return problem("the store directory %s is on a read-only file system",
			"choose another directory, or mount this one writable; under systemd, add it to ReadWritePaths=")
	case errors.Is(err, errNotDirectory), errors.Is(err, fs.ErrExist):
		return problem("the store path %s is not a directory", "choose a directory, or a path at which one can be created")
	case errors.Is(err, errNameTooLong), errors.Is(err, errLinkLoop):
		return problem("the store path %s is invalid", "choose another directory")
	default:
		return fmt.Errorf("file store: %w", err)
	}
}

// subdirectoryOf returns the subdirectory of the election whose file caused err, or "".
func (d *directory) subdirectoryOf(err error) string {
	var path string
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		path = pathErr.Path
	} else if linkErr, ok := errors.AsType[*os.LinkError](err); ok {
		path = linkErr.New
	}
	relative, _ := filepath.Rel(d.path, path)
	if name, _, _ := strings.Cut(relative, string(filepath.Separator)); strings.HasSuffix(name, electionSuffix) {
		return filepath.Join(d.path, name)
	}
	return ""
}

func (d *directory) subdirectoryRemedy(subdirectory string) string {
	if names, err := readNames(subdirectory); err == nil && len(names) == 0 {
		return fmt.Sprintf("remove that empty directory, which this user may not do: sudo rmdir %q", subdirectory)
	}
	return d.shareRemedy(subdirectory)
}
