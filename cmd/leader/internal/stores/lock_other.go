//go:build !unix

package stores

// lockUntilExit does nothing, because a lock on Windows would keep the file from being written.
func lockUntilExit(string) {}

// closeInheritedFiles does nothing, because a process on Windows inherits only its standard files.
func closeInheritedFiles() {}
