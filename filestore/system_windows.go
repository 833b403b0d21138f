package filestore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"example.com/leaderelection/contract"
)

var errReadOnly, errNotDirectory, errNameTooLong, errLinkLoop error = windows.ERROR_WRITE_PROTECT, windows.ERROR_DIRECTORY, windows.ERROR_INVALID_NAME, windows.ERROR_CANT_RESOLVE_FILENAME

const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE

// rename renames a file or directory whose new name does not exist. If several processes rename the
// same file, exactly one succeeds.
//
// [os.Rename] does not guarantee that, because Windows renames a handle and not a name: two
// processes can open the same file, and then both succeed. This function relies on two things that
// the documentation of CreateFile states. While a handle without FILE_SHARE_DELETE is open, no other
// process can rename or delete the file. And with FILE_FLAG_WRITE_THROUGH, NTFS flushes a rename.
//
// A process that is frozen while it has the handle blocks the election until it resumes or exits.
func rename(from, to string) error {
	err := retry(func() error {
		handle, err := openHandle(from, windows.DELETE, shareAll&^windows.FILE_SHARE_DELETE, windows.FILE_FLAG_WRITE_THROUGH)
		if err != nil {
			return err
		}
		defer func() { _ = windows.CloseHandle(handle) }()
		// Another process may have renamed the file between the lookup of its name and the check of
		// the share mode. From here on, none can.
		if _, err := os.Lstat(from); err != nil {
			return errors.Unwrap(err)
		}
		return renameHandle(handle, to)
	})
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}

func renameHandle(handle windows.Handle, to string) error {
	name, err := windows.UTF16FromString(to)
	if err != nil || len(name) > windows.MAX_LONG_PATH {
		return errNameTooLong
	}
	info := new(struct { // FILE_RENAME_INFO
		replaceIfExists uint32
		rootDirectory   windows.Handle
		nameBytes       uint32
		name            [windows.MAX_LONG_PATH]uint16
	})
	info.nameBytes = 2 * uint32(copy(info.name[:], name)-1) // without the terminating zero
	size := uint32(unsafe.Offsetof(info.name)) + info.nameBytes + 2
	return windows.SetFileInformationByHandle(handle, windows.FileRenameInfo, (*byte)(unsafe.Pointer(info)), size)
}

// retry repeats an operation for about a second while another process has the file open. Other
// candidates, virus scanners and indexers all do that briefly. Windows reports a file that has been
// deleted but is still open as a denial of access.
func retry(operation func() error) error {
	for delay := time.Millisecond; ; delay *= 2 {
		err := operation()
		if delay > time.Second || !errors.Is(err, windows.ERROR_SHARING_VIOLATION) && !errors.Is(err, windows.ERROR_ACCESS_DENIED) {
			return err
		}
		time.Sleep(delay)
	}
}

func touch(path string) error {
	now := time.Now()
	return os.Chtimes(path, now, now)
}

// syncDirectory does nothing, because rename has already waited for the disk.
func syncDirectory(string) error { return nil }

// checkWritable returns an error unless this user may create files in dir.
func checkWritable(dir string) error {
	const addFile, addSubdirectory = windows.FILE_WRITE_DATA, windows.FILE_APPEND_DATA
	handle, err := openHandle(dir, addFile|addSubdirectory, shareAll, 0)
	if err != nil {
		return &fs.PathError{Op: "open", Path: dir, Err: err}
	}
	return windows.CloseHandle(handle)
}

// openHandle opens an existing file or directory.
func openHandle(path string, access, share, flags uint32) (windows.Handle, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return windows.InvalidHandle, err
	}
	return windows.CreateFile(name, access, share, nil, windows.OPEN_EXISTING, flags|windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
}

// remoteFileSystem returns a name for the path's file system, or "" if it is local.
func remoteFileSystem(path string) (string, error) {
	name, err := windows.UTF16FromString(path)
	volume := make([]uint16, len(name)+windows.MAX_PATH)
	if err == nil {
		err = windows.GetVolumePathName(&name[0], &volume[0], uint32(len(volume)))
	}
	if err != nil {
		return "", &fs.PathError{Op: "GetVolumePathName", Path: path, Err: err}
	}
	if windows.GetDriveType(&volume[0]) == windows.DRIVE_REMOTE {
		return "a network drive", nil
	}
	return "", nil
}

// clockID is constant, because all processes have the same clock, and there is no documented boot
// ID. Comparing readings from two boots underestimates the age of a record, which is safe.
func clockID() string { return "windows" }

func locate(dir string) contract.Location {
	handle, err := openHandle(dir, 0, shareAll, 0)
	if err != nil {
		return contract.Location{}
	}
	defer func() { _ = windows.CloseHandle(handle) }()
	var info windows.ByHandleFileInformation
	if windows.GetFileInformationByHandle(handle, &info) != nil {
		return contract.Location{}
	}
	return contract.Location{Server: "local", Database: fmt.Sprintf("%x:%x:%x", info.VolumeSerialNumber, info.FileIndexHigh, info.FileIndexLow)}
}
