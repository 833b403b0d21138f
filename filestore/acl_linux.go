package filestore

import (
	"cmp"
	"encoding/binary"
	"io/fs"
	"maps"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// An acl is a POSIX access control list. It maps users and groups to their rwx bits.
type acl map[principal]fs.FileMode

// A principal is the subject of an ACL entry. Only named users and groups have an id.
type principal struct {
	tag uint16
	id  uint32
}

// The kernel's encoding of an ACL: a version, followed by entries that are sorted by tag and id.
const (
	aclAttribute = "system.posix_acl_access"
	aclVersion   = 2

	tagOwner, tagUser, tagOwningGroup, tagGroup, tagMask, tagOther = 0x01, 0x02, 0x04, 0x08, 0x10, 0x20
)

// inheritACL adds the rights that the mode of a new file cannot express: those in the store
// directory's ACL, and those of its owner and group if the file has different ones. Only root can
// give a file to another user, and only a member can give it to a group. The inherit function
// converts a mode of the store directory to a mode of the file.
func inheritACL(file *os.File, got owner, storePath string, store fs.FileInfo, inherit func(fs.FileMode) fs.FileMode) {
	want, mode := ownerOf(store), store.Mode().Perm()
	rights := readACL(func(data []byte) (int, error) { return unix.Getxattr(storePath, aclAttribute, data) })
	sameOwner := got.user == want.user || want.user == 0 // root needs no rights
	sameGroup := got.group == want.group || mode>>3&7 == mode&7
	if mode&7 == 7 || len(rights) == 0 && sameOwner && sameGroup {
		return
	}
	if len(rights) == 0 {
		rights[principal{tag: tagOwningGroup}] = mode >> 3 & 7
	}
	if got.group != want.group {
		rights[principal{tagGroup, uint32(want.group)}] |= rights[principal{tag: tagOwningGroup}]
		rights[principal{tag: tagOwningGroup}] = mode & 7
	}
	rights[principal{tagUser, uint32(want.user)}] = mode >> 6
	// The store directory's default ACL can name further users and groups.
	for who, bits := range readACL(func(data []byte) (int, error) { return unix.Fgetxattr(int(file.Fd()), aclAttribute, data) }) {
		if who.tag != tagOwningGroup {
			rights[who] |= bits
		}
	}
	rights[principal{tag: tagOwner}], rights[principal{tag: tagMask}], rights[principal{tag: tagOther}] = 7, 7, mode&7

	data := binary.LittleEndian.AppendUint32(nil, aclVersion)
	for _, who := range slices.SortedFunc(maps.Keys(rights), func(a, b principal) int { return cmp.Or(cmp.Compare(a.tag, b.tag), cmp.Compare(a.id, b.id)) }) {
		data = binary.LittleEndian.AppendUint16(data, who.tag)
		data = binary.LittleEndian.AppendUint16(data, uint16(inherit(rights[who])&7))
		data = binary.LittleEndian.AppendUint32(data, who.id)
	}
	_ = unix.Fsetxattr(int(file.Fd()), aclAttribute, data, 0)
}

// readACL returns the effective rights of the owning group and of the named users and groups. The
// result is empty if the file has no ACL.
func readACL(get func([]byte) (int, error)) acl {
	const header, entrySize = 4, 8
	rights := acl{}
	size, err := get(nil)
	if err != nil {
		return rights
	}
	data := make([]byte, size)
	size, err = get(data)
	if err != nil || size < header || size > len(data) {
		return rights
	}
	for entry := range slices.Chunk(data[header:size], entrySize) {
		tag, bits := binary.LittleEndian.Uint16(entry), fs.FileMode(binary.LittleEndian.Uint16(entry[2:]))
		switch tag {
		case tagOwningGroup:
			rights[principal{tag: tag}] = bits
		case tagUser, tagGroup:
			rights[principal{tag, binary.LittleEndian.Uint32(entry[4:])}] = bits
		case tagMask: // follows the entries that it limits
			for who := range rights {
				rights[who] &= bits
			}
		}
	}
	return rights
}
