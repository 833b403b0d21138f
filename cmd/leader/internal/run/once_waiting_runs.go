//go:build unix

package run

import (
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"example.com/leaderelection"
)

// waiters lets a waiting run of a job detect that a later run is waiting on the same machine, so
// that the earlier run can exit. Otherwise the processes that cron starts would pile up while a job
// hangs.
//
// Each waiting run locks one byte of an empty file. The byte's offset encodes which lease the run
// is waiting for and when the run started. The kernel drops a process's lock when the process
// exits, so the latest live run always keeps waiting. Runs that do not share the file, such as
// those of other users or containers, do not affect each other.
type waiters struct {
	key     string
	started time.Time
	minGap  time.Duration // runs that start closer together count as the same scheduled run

	file   *os.File // opened on first use
	offset int64    // the offset of the locked byte, or 0
}

const (
	waitersTick   = 100 * time.Millisecond
	waitersSpan   = 1 << 33 // ticks in the byte range of each lease: 27 years
	waitersRanges = 1 << 29 // number of distinct byte ranges
)

// minCalendarGap is the minimum time between two distinct runs of a job with a schedule.
// Cron's resolution is one minute.
const minCalendarGap = 30 * time.Second

// newWaiters returns the tracker that lets this run of a job stop waiting and exit when a later run
// of the same job is waiting on this machine. It returns nil for "leader run" and "leader lock". It
// also returns nil if --wait or --no-wait is set: such a run can give up at any time, so an earlier
// run must not exit in its favor.
func (o *runOptions) newWaiters() *waiters {
	if !o.isJob() || o.job.noWait || o.wait > 0 {
		return nil
	}
	w := &waiters{key: o.Config().RedisKeyName, started: time.Now(), minGap: max(o.job.per, waitersTick)}
	if o.job.schedule != nil {
		w.minGap = minCalendarGap
	}
	return w
}

// hasLater records that this run of the job is waiting for the current leader, and reports whether
// a run that started later on this machine is waiting for the same leader. The refusal argument is
// the event in which the store denied this run the lease and named that leader.
//
// Two runs count as the same job if they wait for the same lease. Comparing their store URLs would
// not work, because one URL can resolve to different stores.
func (w *waiters) hasLater(refusal leaderelection.Event) bool {
	leader := refusal.State.Leader
	if w == nil || leader == nil || !w.open() {
		return false
	}
	lease := fnv.New64a()
	_, _ = fmt.Fprintf(lease, "%q %q %d %d", w.key, leader.InstanceID, leader.Term, leader.StartedAt.UnixMilli())
	first := (1 + int64(lease.Sum64()%waitersRanges)) * waitersSpan
	offset := first + w.started.UnixNano()/int64(waitersTick)%waitersSpan
	if offset != w.offset {
		w.unlock()
		// On failure, earlier runs just keep waiting.
		_, _ = w.fcntl(syscall.F_SETLK, syscall.F_RDLCK, offset, 1)
		w.offset = offset
	}
	later := offset + int64(w.minGap/waitersTick)
	if later >= first+waitersSpan {
		return false
	}
	found, err := w.fcntl(syscall.F_GETLK, syscall.F_WRLCK, later, first+waitersSpan-later)
	return err == nil && found.Type != syscall.F_UNLCK
}

// unlock records that this run is no longer waiting for a leader.
func (w *waiters) unlock() {
	if w != nil && w.offset != 0 {
		_, _ = w.fcntl(syscall.F_SETLK, syscall.F_UNLCK, w.offset, 1)
		w.offset = 0
	}
}

func (w *waiters) fcntl(command int, kind int16, from, length int64) (syscall.Flock_t, error) {
	lock := syscall.Flock_t{Type: kind, Whence: io.SeekStart, Start: from, Len: length}
	err := syscall.FcntlFlock(w.file.Fd(), command, &lock)
	return lock, err
}

// open opens the lock file that waiting runs share, and reports whether it is usable. The file must
// be private to this user, because another user could otherwise make a run exit by locking the
// file.
func (w *waiters) open() bool {
	if w.file != nil {
		return true
	}
	name := filepath.Join(os.TempDir(), fmt.Sprintf("leader-once-%d.lock", os.Geteuid()))
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return false
	}
	var info syscall.Stat_t
	if syscall.Fstat(int(file.Fd()), &info) != nil || int(info.Uid) != os.Geteuid() || info.Mode&0o077 != 0 {
		_ = file.Close()
		return false
	}
	w.file = file
	return true
}
