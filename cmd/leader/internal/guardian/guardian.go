//go:build unix

package guardian

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Guardian is a guardian process, as its parent sees it. It keeps one command. Its
// methods may be called at the same time.
type Guardian struct {
	cmd     *exec.Cmd
	pipe    *os.File
	orders  *gob.Encoder // into the pipe
	started chan started
	froze   chan bool // what frozen was set to
	frozen  atomic.Bool
	exited  atomic.Bool
	left    atomic.Bool
	ended   chan struct{} // closed once outcome and err are there, and nothing of the command is left
	gone    chan struct{} // closed once the guardian has been reaped
	outcome Outcome
	err     error

	hasAfter   atomic.Bool
	afterEnded chan Failure

	spared map[int]bool // children of ours that are not of its doing

	mu sync.Mutex // held while something is said
}

// Errors of Run. Any other is of the system, about the command.
var (
	// ErrGone: the guardian ended before its command had, so that its parent had to end that.
	ErrGone = errors.New("the guardian of the command is gone (was it killed?); what it guarded was killed")
	// ErrDeaf: the guardian did not react, and was killed.
	ErrDeaf = errors.New("the guardian of the command did not react (was it stopped?), and was killed")
	// ErrTooLate: the lease had ended when the command was to be started.
	ErrTooLate = errors.New("the lease had ended before the command could be started")
)

// New starts a guardian process: this program, with the arguments and two more, which
// it gives to Main. It waits for a command at once, since a new leader has no time to
// lose. There must not be another one: see listen.
func New(args ...string) (*Guardian, error) {
	if err := checkProc(); err != nil {
		return nil, err
	}
	g := &Guardian{started: make(chan started, 1), froze: make(chan bool, 8), ended: make(chan struct{}), gone: make(chan struct{}), spared: children()}
	g.afterEnded = make(chan Failure, 1)
	if err := adoptOrphans(); err != nil && runtime.GOOS == "linux" { // those of a guardian that was killed
		return nil, err
	}
	reports, err := g.start(args)
	if err != nil {
		return nil, fmt.Errorf("start a guardian: %w", err)
	}
	go g.listen(reports)
	if os.Getpid() == 1 {
		go g.reapStrangers()
	}
	return g, nil
}

// reapStrangers is for process 1 of a container, to which all orphans there fall: those of probes, too.
func (g *Guardian) reapStrangers() {
	for dead := map[int]bool(nil); ; {
		select {
		case <-g.gone:
			return
		case <-time.After(10 * time.Second):
			dead = reapForgotten(dead, g.cmd.Process.Pid)
		}
	}
}

// start starts the process. Its ends of the pipes keep the numbers that they have here,
// so that no descriptor which the command is to inherit gives way to them: a lock's,
// make's, a socket's that systemd has opened.
func (g *Guardian) start(args []string) (reports *os.File, err error) {
	self, err := thisProgram()
	if err != nil {
		return nil, err
	}
	ordersOut, ordersIn, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	reportsOut, reportsIn, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, ordersOut.Close(), ordersIn.Close())
	}
	for _, file := range []*os.File{ordersOut, reportsIn} {
		inherited, err := syscall.Dup(int(file.Fd())) // which is not closed on exec, as file is
		_ = file.Close()
		if err != nil {
			return nil, errors.Join(err, ordersIn.Close(), reportsOut.Close())
		}
		defer func() { _ = syscall.Close(inherited) }()
		args = append(args, strconv.Itoa(inherited))
	}
	g.cmd = &exec.Cmd{
		Path: self, Args: append([]string{"leader-guardian"}, args...),
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true},
	}
	if err := g.cmd.Start(); err != nil {
		return nil, errors.Join(err, ordersIn.Close(), reportsOut.Close())
	}
	g.pipe, g.orders = ordersIn, gob.NewEncoder(ordersIn)
	return reportsOut, nil
}

// thisProgram is this executable, and no newer one that has been put in its place
// meanwhile, where that can be had.
func thisProgram() (string, error) {
	if runtime.GOOS == "linux" {
		return "/proc/self/exe", nil
	}
	return os.Executable()
}

// listen takes in what the guardian says, until it is gone. What it leaves behind are
// orphans of ours then, and killed; so there must be no other guardian meanwhile. Once it
// has said that the command and its After have ended, nothing is left of them: other orphans are strangers'.
func (g *Guardian) listen(reports *os.File) {
	defer close(g.gone)
	defer func() { _ = reports.Close() }()
	told, toldAfter := false, false
	for decoder := gob.NewDecoder(reports); ; {
		var r report
		if decoder.Decode(&r) != nil {
			break
		}
		if r.Started != nil {
			g.started <- *r.Started
		}
		if r.Frozen || r.Thawed {
			g.frozen.Store(r.Frozen)
			select {
			case g.froze <- r.Frozen:
			default: // nobody listens
			}
		}
		if r.Exited {
			g.left.Store(r.Left)
			g.exited.Store(true)
		}
		if r.Ended != nil && !told {
			g.outcome, told = *r.Ended, true
			close(g.ended) // and not once the guardian is gone, too: that takes a millisecond more
		}
		if r.After != nil && !toldAfter {
			toldAfter = true
			g.afterEnded <- r.After.Failure
		}
	}
	close(g.started)
	_ = g.pipe.Close()
	_ = g.cmd.Process.Kill() // it has said all, or can't
	_ = g.cmd.Wait()
	interrupted := g.hasAfter.Load() && !toldAfter
	if !told || interrupted {
		await(0, g.spared)
	}
	if interrupted {
		g.afterEnded <- Interrupted
	}
	if !told {
		g.err = ErrGone
		close(g.ended)
	}
}

// startPatience is more than a guardian takes to start a command on a busy machine.
const startPatience = 8 * time.Second

// Run has the guardian start the command, which may live until the end of the lease, or
// of one that Extend tells of. It returns once the command runs, or why it does not, and
// then nothing of it runs: fs.ErrNotExist, ErrTooLate, ErrGone, ErrDeaf, or what else the
// system said, as text.
func (g *Guardian) Run(c Command, lease Lease) error {
	g.hasAfter.Store(c.After.Line != "")
	if err := g.tell(order{Start: &c, Parent: os.Getpid(), Lease: &lease}, startPatience); err != nil {
		g.Dismiss()
		return err
	}
	var err error
	select {
	case said, ok := <-g.started:
		switch {
		case !ok:
			err = ErrGone
		case said.TooLate:
			err = ErrTooLate
		case said.Missing:
			err = fmt.Errorf("%w (%s)", fs.ErrNotExist, said.Error)
		case said.Error != "":
			err = errors.New(said.Error)
		}
	case <-time.After(startPatience):
		g.Kill()
		err = ErrDeaf
	}
	if err != nil {
		g.Dismiss()
	}
	return err
}

// Extend tells until when the command may live.
func (g *Guardian) Extend(lease Lease) error { return g.tell(order{Lease: &lease}, sendPatience) }

// End asks the command to end by a signal, and kills it when it hasn't within that
// time. The end of the lease may be sooner.
func (g *Guardian) End(sig syscall.Signal, within time.Duration) error {
	return g.tell(order{End: &ending{Signal: sig, Within: within}}, sendPatience)
}

// Signal sends a signal to the command's process group. SIGKILL ends everything.
func (g *Guardian) Signal(sig syscall.Signal) error { return g.tell(order{Signal: sig}, sendPatience) }

// sendPatience is more than it takes to write into a pipe that somebody reads.
const sendPatience = time.Second

// tell gives an order.
func (g *Guardian) tell(o order, patience time.Duration) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	// A frozen guardian does not read, and the pipe is full one day.
	_ = g.pipe.SetWriteDeadline(time.Now().Add(patience))
	if err := g.orders.Encode(o); err != nil {
		_ = g.pipe.Close() // half an order must not be followed by another
		return fmt.Errorf("%w: %w", ErrGone, err)
	}
	return nil
}

// Froze receives whether the command IsFrozen, when that has changed or is so for another jump of the clock.
func (g *Guardian) Froze() <-chan bool { return g.froze }

// IsFrozen reports whether the command stands still, since the wall clock alone says that the lease has
// ended. It goes on once Extend tells of a lease that the store was asked for since.
func (g *Guardian) IsFrozen() bool { return g.frozen.Load() }

// HasExited reports whether the command itself has ended, and had not been asked to. What it has left running
// may go on for Command.Linger.
func (g *Guardian) HasExited() bool { return g.exited.Load() }

// HasLeftRunning reports whether the command HasExited, and something that it had started still ran then.
func (g *Guardian) HasLeftRunning() bool { return g.left.Load() }

// Ended is closed once the command has ended with everything that it had started.
func (g *Guardian) Ended() <-chan struct{} { return g.ended }

// Outcome is how the command ended, or an error where the guardian could not tell,
// but the command has ended all the same. Only after Ended.
func (g *Guardian) Outcome() (Outcome, error) { return g.outcome, g.err }

// Kill kills the guardian, and what it guards: for one that doesn't do its work. Ended
// is closed soon. On other systems than Linux the command may survive.
func (g *Guardian) Kill() { _ = g.cmd.Process.Kill() }

// IsGone reports whether the guardian has ended.
func (g *Guardian) IsGone() bool {
	select {
	case <-g.gone:
		return true
	default:
		return false
	}
}

// Dismiss ends a guardian whose command has ended, or never ran. Else it would stay until its
// parent is dead: see Command.Release.
func (g *Guardian) Dismiss() {
	g.Kill()
	<-g.gone
}
