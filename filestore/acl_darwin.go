package filestore

import (
	"io/fs"
	"os"
)

// inheritACL does nothing, because on macOS a new file always gets the group of its directory, and
// the kernel copies the inheritable entries of an ACL.
func inheritACL(*os.File, owner, string, fs.FileInfo, func(fs.FileMode) fs.FileMode) {}
