// Package filestore stores elections in a directory, for processes that run on one machine. It needs
// no server and imports only the standard library.
//
// Use it on a laptop, in a CI job, on a single server, or for containers that share a local volume.
// It cannot elect a leader among several machines: each machine would have its own leader, and
// network file systems are refused. It supports Linux and macOS. On other systems, every request
// returns a [*contract.ConfigurationError]. See docs/stores/files.md in the repository.
//
// # Files
//
// Each election has a subdirectory, which is named after the election and a hash of its exact name:
//
//	scheduler-HASH.election/
//		head-VERSION    an empty file whose name selects the current record
//		record-VERSION  the record as a line of JSON, followed by the history if that has changed
//		member-HASH     a follower, which counts as present until the file's modification time
//
// A write creates and syncs a new record file, and then renames the head. If several processes
// rename the same head, exactly one succeeds, so the rename is a compare-and-swap. No process ever
// waits for another, and a process that is frozen or killed during a write leaves only an unused
// file, which the next write removes.
package filestore

import (
	"context"
	"path/filepath"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// Store keeps elections in a directory. It is safe for concurrent use, and needs no closing.
type Store struct {
	*base
	directory *directory
}

// base is an alias that lets Store embed [register.Store] without exporting the field.
type base = register.Store

var _ contract.Store = (*Store)(nil)

// New returns a Store that keeps its elections in dir. Candidates compete with each other if they
// use the same directory and the same election name. A relative path is resolved against the
// current working directory, once.
//
// New does not access the directory. The first write creates it if necessary. New files take their
// permissions and group from the directory, regardless of the umask, so several users can share a
// directory that their group may write to.
func New(dir string) *Store {
	d := newDirectory(dir)
	return &Store{register.New(d), d}
}

// Elections returns the sorted names (Config.RedisKeyName) of all elections in the store.
func (s *Store) Elections(ctx context.Context) ([]string, error) {
	return register.Elections(ctx, s.directory)
}

func newDirectory(dir string) *directory {
	d := &directory{now: readClocks, step: func(string) {}}
	var err error
	if d.path, err = filepath.Abs(dir); dir == "" || err != nil {
		d.invalid = &contract.ConfigurationError{
			Problem: "the file store has no directory", Remedy: "pass an absolute path to filestore.New, such as /var/lib/leader", Err: err,
		}
	}
	return d
}
