// Package filestore stores elections in a directory, for processes that run on one machine. It needs
// no server.
//
// Use it on a laptop, in a CI job, on a single server, or for containers that share a local volume.
// It cannot elect a leader among several machines: each machine would have its own leader, and
// network file systems are refused. It supports Linux, macOS and Windows. On other systems, every
// request returns a [*contract.ConfigurationError]. See docs/stores/files.md in the repository.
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
// rename the same head, exactly one succeeds, so the rename is a compare-and-swap. A process that is
// killed during a write leaves only an unused file, which the next write removes. A process that is
// frozen blocks no other, except on Windows if it is frozen during the rename.
package filestore

import (
	"context"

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
// current working directory, once. If ".." follows a symbolic link, so that the path can mean two
// directories, every request returns a [*contract.ConfigurationError].
//
// New does not access the directory. The first write creates it if necessary. New files take their
// access rights from the directory, regardless of the umask, so all users who may read and write the
// directory can share its elections.
func New(dir string) *Store {
	d := newDirectory(dir)
	return &Store{register.New(d), d}
}

// Elections returns the sorted names (Config.RedisKeyName) of all elections in the store.
func (s *Store) Elections(ctx context.Context) ([]string, error) {
	return register.Elections(ctx, s.directory)
}

// CheckAccess returns the error that this user would get as a candidate of the named election
// because of the directory's path, file system or permissions. It writes nothing.
func (s *Store) CheckAccess(ctx context.Context, key string) error {
	return s.directory.explain(s.directory.election(key).checkAccess(ctx))
}

func newDirectory(dir string) *directory {
	d := &directory{now: readClocks, step: func(string) {}}
	var err error
	if d.path, d.spelled, err = absolute(dir); err != nil {
		d.invalid = &contract.ConfigurationError{
			Problem: "the file store has no directory", Remedy: "pass an absolute path to filestore.New, such as /var/lib/leader", Err: err,
		}
	}
	return d
}
