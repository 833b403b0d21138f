package filestore

import (
	"sync"
	"syscall"
)

// remoteFileSystem returns the name of the path's file system, or "" if it is local.
func remoteFileSystem(path string) (string, error) {
	const local = 0x1000 // MNT_LOCAL
	stat, err := statfs(path)
	if err != nil || stat.Flags&local != 0 {
		return "", err
	}
	var name []byte
	for _, c := range stat.Fstypename {
		if c == 0 {
			break
		}
		name = append(name, byte(c))
	}
	return "type " + string(name), nil
}

var bootID = sync.OnceValue(func() string {
	id, _ := syscall.Sysctl("kern.bootsessionuuid")
	return id
})
