//go:build unix

package guardian

import (
	"syscall"
	"time"

	"example.com/leaderelection/cmd/leader/internal/wallclock"
	"example.com/leaderelection/internal/sharedclock"
)

// order is what the parent says. Exactly one field is set; but Start comes with Parent and the first Lease.
type order struct {
	Start  *Command
	Parent int // its process id
	Lease  *Lease
	End    *ending
	Signal syscall.Signal

	OnlyAfter bool // with Start: the command has run already
}

// report is what the guardian says. Exactly one field is set; but Left comes with Exited.
type report struct {
	Started *started
	Frozen  bool // the command stands still
	Thawed  bool // and goes on
	Exited  bool // the command has ended by itself; what it has left running may not have
	Left    bool // with Exited: it has left something running
	Ended   *Outcome
	After   *afterEnded
}

// afterEnded is a struct, since gob leaves out a pointer to "".
type afterEnded struct{ Failure Failure }

// Command is what is to be run.
type Command struct {
	Path string // of the executable
	Args []string
	Env  []string

	// OnLose asks the command to end when the lease is about to.
	OnLose syscall.Signal
	// Grace is how long it may take to end once the parent is gone, within the lease.
	Grace time.Duration
	// Linger is how long what the command leaves running may go on, within the lease.
	Linger time.Duration
	// After runs when all that has ended.
	After After
	// Release is what Main's release is given, if the parent dies: all that it needs.
	Release []byte
	// Foreground makes the command the owner of the terminal that is the standard input.
	Foreground bool
}

// started says whether the command runs.
type started struct {
	Error   string // "" if it does
	Missing bool   // the executable is not there
	TooLate bool   // the lease had ended by then, or its end was near
}

// Outcome is how the command ended, with everything that it had started.
type Outcome struct {
	// Status is the exit status as a shell would give it.
	Status int
	// Asked says that it had been asked to end, or killed, by the guardian.
	Asked bool
	// Killed names what it had left running, and what did not end by itself: programs and process ids.
	Killed string
}

// ending asks the command to end.
type ending struct {
	Signal syscall.Signal
	Within time.Duration // after which it is killed
}

// Lease is until when the command may live.
type Lease struct {
	Sent Moment // when the store was asked for it
	Ask  Moment // the command is asked to end, unless a later Lease has been told of
	Kill Moment // it is killed; or frozen, while only the wall clock says so
	End  Moment // its After is killed, or left out
}

// Moment is a moment by both clocks that all processes of a machine share, in
// nanoseconds. The monotonic clock stands still while the machine is suspended (F02),
// the wall clock may be set (F03). So once only the latter shows that the moment has
// come, it may have come or not.
type Moment struct{ Mono, Wall int64 }

// At converts a time with a monotonic reading.
func At(t time.Time) Moment { return Moment{Mono: int64(sharedclock.At(t)), Wall: wallclock.At(t)} }

// Plus is d later.
func (m Moment) Plus(d time.Duration) Moment { return Moment{m.Mono + int64(d), m.Wall + int64(d)} }

// Left is how long it is until then by the monotonic clock, zero or less if it has come.
func (m Moment) Left() time.Duration { return time.Duration(m.Mono - int64(sharedclock.Now())) }

// Jump is how much more time has passed since then by the wall clock than by the monotonic one: it was set
// ahead, or the machine was suspended.
func (m Moment) Jump() time.Duration {
	now := At(time.Now())
	return time.Duration(now.Wall - m.Wall - (now.Mono - m.Mono))
}

// MayHaveCome reports whether either clock shows that it has come.
func (m Moment) MayHaveCome() bool { return m.Left() <= 0 || m.Wall <= wallclock.At(time.Now()) }
