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

// waiters tells a run that waits for its turn whether a later one waits on this machine. While a job hangs, cron
// would else add one process after the other.
//
// Each locks one byte of an empty file. Where that is says what it waits for, and when it began. The kernel removes
// the lock of a process that ends, so the last one never leaves. Those that share no file, such as other users
// and containers, just stay.
type waiters struct {
	key   string
	began time.Time
	apart time.Duration // who began sooner after this run is no later run: both belong to one start

	file  *os.File // nil until it is needed
	place int64    // that is locked; 0 for none
}

const (
	waitersTick = 100 * time.Millisecond
	waitersSpan = 1 << 33 // ticks for each lease that is waited for: 27 years
	waitersRoom = 1 << 29 // leases that are told apart
)

// laterRun is how far apart two runs of a job of the calendar are at least. Cron counts in minutes.
const laterRun = 30 * time.Second

// newWaiters returns nil for a run that may give up by itself: nobody may leave for its sake.
func (o *runOptions) newWaiters() *waiters {
	if !o.isJob() || o.job.noWait || o.wait > 0 {
		return nil
	}
	w := &waiters{key: o.Config().RedisKeyName, began: time.Now(), apart: max(o.job.per, waitersTick)}
	if o.job.byCalendar() {
		w.apart = laterRun
	}
	return w
}

// hasLater notes that this run waits for the leader of a refusal, and reports whether a later one does.
// The lease tells jobs apart, not the URL: the same one may lead to two stores.
func (w *waiters) hasLater(refusal leaderelection.Event) bool {
	leader := refusal.State.Leader
	if w == nil || leader == nil || !w.open() {
		return false
	}
	lease := fnv.New64a()
	_, _ = fmt.Fprintf(lease, "%q %q %d %d", w.key, leader.InstanceID, leader.Term, leader.StartedAt.UnixMilli())
	first := (1 + int64(lease.Sum64()%waitersRoom)) * waitersSpan
	place := first + w.began.UnixNano()/int64(waitersTick)%waitersSpan
	if place != w.place {
		w.leave()
		_, _ = w.fcntl(syscall.F_SETLK, syscall.F_RDLCK, place, 1) // without it, earlier runs stay
		w.place = place
	}
	later := place + int64(w.apart/waitersTick)
	if later >= first+waitersSpan {
		return false
	}
	found, err := w.fcntl(syscall.F_GETLK, syscall.F_WRLCK, later, first+waitersSpan-later)
	return err == nil && found.Type != syscall.F_UNLCK
}

// leave notes that this run waits for no leader.
func (w *waiters) leave() {
	if w != nil && w.place != 0 {
		_, _ = w.fcntl(syscall.F_SETLK, syscall.F_UNLCK, w.place, 1)
		w.place = 0
	}
}

func (w *waiters) fcntl(command int, kind int16, from, length int64) (syscall.Flock_t, error) {
	lock := syscall.Flock_t{Type: kind, Whence: io.SeekStart, Start: from, Len: length}
	err := syscall.FcntlFlock(w.file.Fd(), command, &lock)
	return lock, err
}

// open reports whether there is a file that only this user can lock: no other may send a run away.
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
