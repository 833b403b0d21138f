//go:build unix

package guardian

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// After is a line for the shell that undoes what the command has set up (F46). It runs once the command and all that
// it has started are dead, and never after Lease.End: it could undo what the next leader has set up on this machine.
// It gets no signal but SIGKILL, when its time is over. What it starts shares that time.
type After struct {
	Line   string // "" for none
	Within time.Duration
}

// Shell runs After.Line.
const Shell = "/bin/sh"

// Failure is why an After has not done its work, "" if it has.
type Failure string

// The failures after which it is worth another try, if the lease lasts.
const (
	LeftOut     Failure = "the lease has ended, or may have"
	Interrupted Failure = "its guardian is gone"
)

// RunAfter is Run for a command that another guardian has kept: this one only runs its After.
func (g *Guardian) RunAfter(c Command, lease Lease) {
	g.hasAfter.Store(true)
	if g.tell(order{Start: &c, OnlyAfter: true, Parent: os.Getpid(), Lease: &lease}, sendPatience) != nil {
		g.Kill()
	}
}

// AfterEnded receives once, when the command's After has ended with everything that it had started.
func (g *Guardian) AfterEnded() <-chan Failure { return g.afterEnded }

// undo runs the command's After, and tells the parent. It returns a failure only once the parent is dead: one that
// lives logs it, and dismisses this process.
func (s *supervisor) undo(c Command) Failure {
	failure := s.runAfter(c)
	_ = s.reports.Encode(report{After: &afterEnded{failure}}) // a parent that is gone wants to know nothing
	for failure != "" && os.Getppid() == s.parent {
		time.Sleep(lookAgain)
	}
	s.lease.Kill = s.lease.End // the release may use what is left of that time
	return failure
}

// runAfter runs it within the lease, which the parent may still renew.
func (s *supervisor) runAfter(c Command) Failure {
	if s.isFrozen() || s.lease.End.MayHaveCome() {
		return LeftOut
	}
	signal.Ignore(syscall.SIGTTIN, syscall.SIGTTOU) // it never owns the terminal
	p, err := startProcess(Command{Path: Shell, Args: []string{"sh", "-c", "--", c.After.Line}, Env: c.Env})
	if err != nil {
		return Failure(err.Error())
	}
	var failure Failure
	for limit := in(c.After.Within); ; {
		wait := lookAgain
		if failure == "" {
			wait = min(wait, limit.Left(), s.lease.End.Left())
		}
		select {
		case <-p.ended:
			if failure == "" && p.status() != 0 {
				return Failure(fmt.Sprint("exit status ", p.status()))
			}
			return failure
		case o, ok := <-s.orders:
			if !ok {
				s.orders = nil
			} else if o.Lease != nil { // other orders are for the command
				s.lease = *o.Lease
			}
		case <-time.After(wait):
		}
		switch {
		case failure != "":
		case p.hasExited() && len(leftBehind(p.pid())) == 0: // it has ended, however late this process looks
			<-p.ended
			continue
		case limit.Left() <= 0:
			failure = Failure(fmt.Sprintf("it was killed after %v, with all that it had started", c.After.Within))
		case s.lease.End.MayHaveCome():
			failure = "it was killed, since " + LeftOut
		default:
			continue
		}
		p.kill()
	}
}

func in(d time.Duration) Moment { return At(time.Now()).Plus(d) }
