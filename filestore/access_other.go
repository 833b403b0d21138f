//go:build !linux && !darwin

package filestore

import "os"

// On Windows, new files and subdirectories inherit the ACL of their directory automatically.

func (*directory) makeSubdirectory(name string) error { return os.Mkdir(name, 0o700) }

func (*directory) inheritAccess(*os.File) error { return nil }

func (election) mayRemove() bool { return true }

func (*directory) shareRemedy(subdirectory string) string {
	return `make it inherit the permissions of the store directory: icacls "` + subdirectory + `" /reset /t`
}
