package filestore

import (
	"sync"

	"golang.org/x/sys/unix"
)

// remoteFileSystem returns the name of the path's file system, or "" if it is local.
func remoteFileSystem(path string) (string, error) {
	stat, err := statfs(path)
	if err != nil || stat.Flags&unix.MNT_LOCAL != 0 {
		return "", err
	}
	return "type " + unix.ByteSliceToString(stat.Fstypename[:]), nil
}

var bootID = sync.OnceValue(func() string {
	id, _ := unix.Sysctl("kern.bootsessionuuid")
	return id
})

func clockID() string { return bootID() }
