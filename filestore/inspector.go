package filestore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/recordsize"
	"example.com/leaderelection/register"
)

// maxEvents is the length of an election's history. A term usually has two events.
const maxEvents = 1000

// Another program or a faulty disk can make a file of any size, so reads are limited.
const (
	maxEntryBytes      = 100_000              // for an event or a member file, as in the other stores
	maxRecordFileBytes = 4 * recordsize.Limit // for a record and its history
)

// storedEvent is a line of the history.
type storedEvent struct {
	register.Event
	Time time.Time
}

// member is the contents of a member file, which lists one follower in the election's member list.
type member struct {
	ID       string
	Priority int `json:",omitempty"`
}

// readHistory returns the lines of the history, newest first. The history is kept in the record file
// of the last change that had events, so that renewals don't have to copy it. It omits lines that no
// election has written, so that the next write drops them.
func (e election) readHistory(s snapshot) ([][]byte, error) {
	if !slices.Contains(s.files, recordPrefix+s.File.History) {
		return nil, nil
	}
	text, err := readAtMost(e.file(recordPrefix+s.File.History), maxRecordFileBytes)
	if errors.Is(err, fs.ErrNotExist) || err != nil && !e.hasHead(s.version) {
		return nil, errConflict
	}
	_, history, _ := bytes.Cut(text, []byte("\n"))
	var lines [][]byte
	for line := range bytes.Lines(history) {
		isEvent := len(line) < maxEntryBytes && bytes.HasSuffix(line, []byte("\n"))
		if isEvent && len(lines) < maxEvents {
			lines = append(lines, line)
		}
	}
	return lines, err
}

// extendHistory returns the history with events added, or nil if there are no events.
func (e election) extendHistory(s snapshot, events []register.Event, now time.Time) ([]byte, error) {
	if len(events) == 0 {
		return nil, nil
	}
	lines, err := e.readHistory(s)
	if err != nil {
		return nil, err
	}
	for _, event := range events {
		line, err := register.Marshal(&storedEvent{event, now})
		if err != nil {
			return nil, err
		}
		lines = slices.Insert(lines, 0, append(line, '\n'))
	}
	return bytes.Join(lines[:min(len(lines), maxEvents)], nil), nil
}

// MembersAndHistory implements [register.Inspector].
func (d *directory) MembersAndHistory(ctx context.Context, key string, limit int) ([]contract.MemberEntry, []register.Event, error) {
	e := d.election(key)
	for {
		s, err := e.read(ctx)
		if err != nil {
			return nil, nil, d.explain(err)
		}
		if events, err := e.events(s, limit); !errors.Is(err, errConflict) {
			return e.members(s.files), events, d.explain(err)
		}
	}
}

// LoadWithHistory returns the results of Load and MembersAndHistory for [register.Store.Inspect], from
// one read of the record. Like a notification, it omits the file locks that reveal a lost lease (see
// marks.go). They only decide whether a write may proceed, and Swap queries them before it writes.
func (d *directory) LoadWithHistory(ctx context.Context, key string, limit int) (register.Entry, []contract.MemberEntry, []register.Event, error) {
	if err := d.check(); err != nil {
		return register.Entry{}, nil, nil, d.explain(err)
	}
	e := d.election(key)
	for {
		s, err := e.readRecord(ctx)
		if err != nil {
			return register.Entry{}, nil, nil, d.explain(err)
		}
		s.location = locate(e.path)
		entry := s.entry(d.now()) // now, or slow reads of the other files would age a renewed lease
		if events, err := e.events(s, limit); !errors.Is(err, errConflict) {
			return entry, e.members(s.files), events, d.explain(err)
		}
	}
}

// events returns up to limit events of the history, newest first. It skips damaged lines.
func (e election) events(s snapshot, limit int) ([]register.Event, error) {
	lines, err := e.readHistory(s)
	var events []register.Event
	for _, line := range lines[:min(len(lines), limit)] {
		if event := (storedEvent{}); register.Unmarshal(line, &event) == nil {
			event.At = event.Time
			events = append(events, event.Event)
		}
	}
	return events, err
}

// members returns the member list, sorted by ID. It skips damaged files.
func (e election) members(files []string) []contract.MemberEntry {
	var members []contract.MemberEntry
	for _, name := range files {
		if !strings.HasPrefix(name, memberPrefix) {
			continue
		}
		var m member
		text, _ := readAtMost(e.file(name), maxEntryBytes)
		if info, err := os.Lstat(e.file(name)); err == nil && register.Unmarshal(text, &m) == nil {
			members = append(members, contract.MemberEntry{ID: m.ID, Priority: m.Priority, Until: info.ModTime()})
		}
	}
	slices.SortFunc(members, func(a, b contract.MemberEntry) int { return strings.Compare(a.ID, b.ID) })
	return members
}

// addMember adds a follower to the member list, or extends its presence. The list is only
// informational, so addMember ignores most errors. It returns those that would also keep the
// follower from ever leading, such as a missing permission.
func (e election) addMember(by register.Requester) error {
	text, err := register.Marshal(member{by.ID, by.Priority})
	if err != nil {
		return err
	}
	name, until := e.file(memberPrefix+hashOf(by.ID)), e.now().Wall.Add(by.For)
	// The file's modification time says until when the follower counts as present. Only the owner
	// of a file can set that time, so a file that belongs to another user is replaced.
	if old, _ := readAtMost(name, maxEntryBytes); bytes.Equal(old, text) && os.Chtimes(name, until, until) == nil {
		return nil
	}
	_ = os.Remove(name)
	err = retry(func() error { return e.writeFile(name, text, false) })
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errReadOnly) {
		return fmt.Errorf("joining the election: %w", err)
	}
	_ = os.Chtimes(name, until, until)
	return nil
}

// Leave implements listing.Leaver.
func (d *directory) Leave(_ context.Context, key, id string, _ []int) error {
	d.election(key).removeMember(id)
	return nil
}

func (e election) removeMember(id string) { _ = os.Remove(e.file(memberPrefix + hashOf(id))) }

func (e election) removeExpiredMembers(files []string) {
	// A member file's modification time is its expiry. That time is set only after the file has
	// been written, so without a grace period, a new file would look expired.
	const grace = 10 * time.Second
	for _, name := range files {
		if !strings.HasPrefix(name, memberPrefix) {
			continue
		}
		if info, err := os.Lstat(e.file(name)); err == nil && e.now().Wall.Sub(info.ModTime()) > grace {
			_ = os.Remove(e.file(name))
		}
	}
}
