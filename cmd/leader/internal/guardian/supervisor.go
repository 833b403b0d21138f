//go:build unix

package guardian

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"
	"time"
)

// Main is the guardian process: it keeps one command. The arguments are the last that New gave.
// When the command has ended, it stays until it is dismissed. If the parent dies instead, release
// is called to release the lease, with Command.Release. ctx ends before the lease does.
// If the command's After has failed, release must only say so: the lease runs out.
func Main(args []string, release func(ctx context.Context, with []byte, after Failure)) error {
	orders, err := openPipe(args, 0)
	if err != nil {
		return err
	}
	reports, err := openPipe(args, 1)
	if err != nil {
		return err
	}
	stayAlive()
	takeName()
	s := &supervisor{reports: gob.NewEncoder(reports), orders: make(chan order), adopts: adoptOrphans() == nil}
	go func() {
		defer close(s.orders)
		for decoder := gob.NewDecoder(orders); ; {
			var o order
			if decoder.Decode(&o) != nil {
				return // the parent is gone, or says what nobody understands
			}
			s.orders <- o
		}
	}()
	first, ok := <-s.orders
	if !ok || first.Start == nil || first.Lease == nil {
		return nil // nobody has led
	}
	s.lease, s.parent = *first.Lease, first.Parent // which may have died before this process began
	command, began := *first.Start, true
	if first.OnlyAfter {
		_ = s.reports.Encode(report{Ended: new(Outcome)})
	} else if began, err = s.keep(command); err != nil {
		return err
	}
	if began && command.After.Line != "" {
		if failure := s.undo(command); failure != "" {
			release(context.Background(), command.Release, failure)
			return nil
		}
	}
	if s.isLast() {
		ctx, cancel := context.WithTimeout(context.Background(), s.lease.Kill.Left())
		defer cancel()
		release(ctx, command.Release, "")
	}
	return nil
}

// openPipe opens what the nth argument names, and keeps it from the command, which would
// hold the parent up.
func openPipe(args []string, n int) (*os.File, error) {
	byHand := errors.New("guardian is started by leader run")
	if len(args) != 2 {
		return nil, byHand
	}
	fd, err := strconv.Atoi(args[n])
	if err != nil || fd < 3 {
		return nil, byHand
	}
	file := os.NewFile(uintptr(fd), "pipe")
	if info, err := file.Stat(); err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
		return nil, byHand
	}
	syscall.CloseOnExec(fd)
	return file, nil
}

// stayAlive: who stops a service may signal all its processes (systemd does), and a
// closed terminal signals its own. The guardian goes when the command has gone. The
// signals are caught, not ignored: the command would inherit that.
func stayAlive() {
	caught := make(chan os.Signal, 1)
	for _, sig := range []os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGPIPE} {
		if !signal.Ignored(sig) {
			signal.Notify(caught, sig)
		}
	}
}

// JobControl are the signals that a process in the background of a terminal must not be
// stopped by. A command that owns the terminal inherits that they are ignored, so that
// ctrl-Z doesn't stop it, with nobody to continue it.
var JobControl = []os.Signal{syscall.SIGTTOU, syscall.SIGTSTP}

// supervisor keeps one command within its lease. All of it belongs to one goroutine.
type supervisor struct {
	reports *gob.Encoder
	orders  chan order // closed when the parent is gone
	parent  int
	adopts  bool // whether orphans of the command are found
	process *process

	lease   Lease
	onLose  syscall.Signal
	grace   time.Duration
	asked   bool // the command was asked to end, or killed; or what it has left running
	askedBy syscall.Signal
	endBy   time.Time // if asked: when it is killed, if the lease lasts so long
	killing bool
	frozen  Moment // since when the command is; zero if it isn't

	linger   time.Duration
	exited   bool      // the command itself has ended
	byItself bool      // and had not been asked to
	restBy   time.Time // if so: when what it has left running is asked to end
	rest     string    // what that was, if it didn't end by itself
}

// lookAgain is how often the clocks are read at the least. A timer does not notice that
// the wall clock was set, or that the machine was suspended.
const lookAgain = 100 * time.Millisecond

func (s *supervisor) keep(c Command) (began bool, err error) {
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)
	if runs, err := s.start(c); !runs {
		return false, err
	}
	orphans, reaped := false, time.Now()
	for {
		if orphans && time.Since(reaped) > lookAgain { // or there would be more and more of those whose parents ended before them
			reapOrphans(s.process.pid())
			orphans, reaped = false, time.Now()
		}
		select {
		case <-children:
			orphans = true
			s.act()
		case <-s.process.ended:
			_ = s.reports.Encode(report{Ended: &Outcome{Status: s.process.status(), Asked: s.asked && !s.byItself, Killed: s.rest}}) // a parent that is gone wants to know nothing
			return true, nil
		case o, ok := <-s.orders:
			if !ok {
				s.orders = nil
				s.askToEnd(s.onLose, s.grace) // nobody renews the lease any more
				continue
			}
			s.obey(o)
		case <-time.After(s.next()):
			s.act()
		}
	}
}

// isLast waits for the parent's death, until the lease ends. It reports whether nobody is left who
// works under that lease. Where this can't be proved, the lease runs out.
//
// That the orders have ended proves nothing: a parent that lives may have closed the pipe. But this
// process has another parent only once no thread of the first one runs any more.
func (s *supervisor) isLast() bool {
	for os.Getppid() == s.parent {
		if s.lease.Kill.Left() <= 0 {
			return false
		}
		time.Sleep(10 * time.Millisecond)
	}
	return s.adopts && nothingIsLeft(0, nil)
}

// start reports whether the command runs.
func (s *supervisor) start(c Command) (runs bool, err error) {
	s.onLose, s.grace, s.linger = c.OnLose, c.Grace, c.Linger
	if s.lease.Ask.MayHaveCome() || s.lease.Kill.MayHaveCome() { // one of us was frozen meanwhile
		return false, s.reports.Encode(report{Started: &started{Error: "the lease has ended", TooLate: true}})
	}
	if c.Foreground {
		signal.Ignore(JobControl...)
	} else { // the command inherits this: else reading a terminal would stop it for ever, and so it fails
		signal.Ignore(syscall.SIGTTIN, syscall.SIGTTOU)
	}
	s.process, err = startProcess(c)
	if errors.Is(err, syscall.ENOEXEC) && isText(c.Path) { // a script without a first line: shells and cron run it so
		c.Path, c.Args = "/bin/sh", append([]string{"sh", c.Path}, c.Args[1:]...)
		s.process, err = startProcess(c)
	}
	if err != nil {
		missing := errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist)
		return false, s.reports.Encode(report{Started: &started{Error: err.Error(), Missing: missing}})
	}
	_ = s.reports.Encode(report{Started: new(started)}) // if the parent is gone already, its orders end too
	return true, nil
}

// isText tells a script from a program for another processor, and from an empty file, as a deployment that has failed
// may leave one.
func isText(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	head := make([]byte, 256)
	n, _ := file.Read(head)
	return n > 0 && !bytes.ContainsRune(head[:n], 0)
}

func (s *supervisor) obey(o order) {
	switch {
	case o.Lease != nil:
		s.renew(*o.Lease)
	case o.End != nil:
		s.askToEnd(o.End.Signal, o.End.Within)
	case o.Signal == syscall.SIGKILL:
		s.kill()
	case o.Signal != 0:
		s.process.signal(o.Signal)
	}
	s.act()
}

// next is how long nothing is to be done.
func (s *supervisor) next() time.Duration {
	left := s.lease.Kill.Left()
	switch {
	case s.killing:
		return lookAgain
	case s.asked:
		left = min(left, time.Until(s.endBy))
	default:
		left = min(left, s.lease.Ask.Left())
	}
	return min(lookAgain, max(0, left))
}

// act does what the clocks say.
func (s *supervisor) act() {
	if s.killing || s.lease.Kill.Left() <= 0 || s.asked && time.Until(s.endBy) <= 0 {
		s.kill()
		return
	}
	s.lookAfterRest()
	switch {
	case s.isFrozen():
		s.process.freeze() // again, for whom others have continued
	case s.lease.Kill.MayHaveCome():
		s.freeze()
	}
	if s.lease.Ask.Left() <= 0 && !s.asked {
		s.askToEnd(s.onLose, s.lease.Kill.Left())
	}
}

// freeze stops the command until the store has confirmed its lease. The wall clock was set ahead,
// and then the lease stands. Or the machine was suspended, and somebody else may lead.
func (s *supervisor) freeze() {
	s.frozen = At(time.Now())
	s.process.freeze()
	_ = s.reports.Encode(report{Frozen: true}) // a parent that is gone confirms nothing
}

func (s *supervisor) isFrozen() bool { return s.frozen != Moment{} }

// renew takes a later lease. A frozen command goes on if the store was asked for that since: an
// earlier answer may be from before a suspension, and look valid if the clock was then set back.
func (s *supervisor) renew(lease Lease) {
	s.lease = lease
	switch {
	case !s.isFrozen() || lease.Sent.Mono < s.frozen.Mono:
	case lease.Kill.MayHaveCome():
		s.freeze() // there was another jump
	default:
		s.frozen = Moment{}
		s.process.unfreeze(syscall.SIGCONT)
		_ = s.reports.Encode(report{Thawed: true})
	}
}

// askToEnd asks once. Who asks again can only shorten the time.
func (s *supervisor) askToEnd(sig syscall.Signal, within time.Duration) {
	s.noteExit()
	if s.byItself {
		within = min(within, restPatience)
	}
	by := time.Now().Add(within)
	if s.asked {
		if by.Before(s.endBy) {
			s.endBy = by
		}
		return
	}
	s.asked, s.askedBy, s.endBy = true, sig, by
	s.nameRest()
	if sig == syscall.SIGKILL {
		s.kill()
		return
	}
	s.process.signal(sig)
	if !s.isFrozen() {
		s.process.signal(syscall.SIGCONT) // who is stopped would not see the signal otherwise
	}
	if s.exited {
		s.process.signalRunaways(sig)
	}
}

// kill kills everything. It is repeated by act until the process has ended, and then by
// the process's clean-up.
func (s *supervisor) kill() {
	if !s.killing {
		s.noteExit()
		s.nameRest()
	}
	s.asked, s.killing = true, true
	s.process.kill()
}
