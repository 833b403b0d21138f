//go:build unix

package guardian

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// After is a shell command line that undoes what the command set up (F46 in
// docs/design/failures.md). It runs once the command and all its descendants have exited. It never
// runs past [Lease.End], a deadline shortly before the lease expires, because it could then undo
// what the next leader has set up on this machine.
//
// The only signal that it receives is SIGKILL, when its time is up. The time limit includes any
// processes that it starts.
type After struct {
	Line   string        // empty if there is no hook
	Within time.Duration // the time limit
}

// Shell is the shell that runs [After.Line].
const Shell = "/bin/sh"

// Failure describes why an [After] hook did not succeed. It is empty on success.
type Failure string

// Failures after which the hook is worth retrying if the lease is still valid.
const (
	Skipped     Failure = "the lease has ended, or may have"
	Interrupted Failure = "its guardian is gone"
)

// RunAfter asks the guardian to run the hook c.After without running the command c itself. It is
// used when c has already run under another guardian. The hook's result arrives on
// [Guardian.AfterEnded].
func (g *Guardian) RunAfter(c Command, lease Lease) {
	g.hasAfter.Store(true)
	if g.send(request{Start: &c, OnlyAfter: true, Parent: os.Getpid(), Lease: &lease}, sendTimeout) != nil {
		g.Kill()
	}
}

// AfterEnded returns a channel that receives one value, when the [After] hook and all its
// descendants have exited.
func (g *Guardian) AfterEnded() <-chan Failure { return g.afterEnded }

// runAndReportAfter runs the hook c.After and reports the result to the parent process. If the hook
// fails, runAndReportAfter returns only if the parent dies, so that the caller can log the failure
// instead of the parent. A live parent logs the failure itself, and then kills this process.
func (s *supervisor) runAndReportAfter(c Command) Failure {
	failure := s.runAfter(c)
	_ = s.reports.Encode(report{After: &afterEnded{failure}}) // fails only if the parent is gone
	for failure != "" && os.Getppid() == s.parent {
		time.Sleep(pollInterval)
	}
	// canRelease and Main try to release the lease only until lease.Kill, the deadline for killing
	// the command. The hook has ended, so give them until the hook's later deadline, lease.End.
	s.lease.Kill = s.lease.End
	return failure
}

// runAfter runs the hook c.After, and kills it if it exceeds its time limit or the lease ends. The
// parent process can extend the lease while the hook runs.
func (s *supervisor) runAfter(c Command) Failure {
	if s.isFrozen() || s.lease.End.MayHavePassed() {
		return Skipped
	}
	signal.Ignore(syscall.SIGTTIN, syscall.SIGTTOU) // the hook never runs in the foreground
	p, err := startProcess(Command{Path: Shell, Args: []string{"sh", "-c", "--", c.After.Line}, Env: c.Env})
	if err != nil {
		return Failure(err.Error())
	}
	_ = s.reports.Encode(report{Group: p.pid()}) // fails only if the parent is gone
	var failure Failure
	for limit := fromNow(c.After.Within); ; {
		wait := pollInterval
		if failure == "" {
			wait = min(wait, limit.Left(), s.lease.End.Left())
		}
		select {
		case <-p.ended:
			if p.survivors != "" {
				return Failure("could not kill " + p.survivors)
			}
			if failure == "" && p.status() != 0 {
				return Failure(fmt.Sprint("exit status ", p.status()))
			}
			return failure
		case req, ok := <-s.requests:
			if !ok {
				s.requests = nil
			} else if req.Lease != nil { // other requests apply only to the command
				s.lease = *req.Lease
			}
		case <-time.After(wait):
		}
		switch {
		case failure != "":
		case p.hasExited() && !hasLeftovers(p.pid()):
			// The hook has finished. Use its own result, even if its time ran out before this
			// process noticed the exit.
			<-p.ended
			continue
		case limit.Left() <= 0:
			failure = Failure(fmt.Sprintf("killed with all its child processes after %v", c.After.Within))
		case s.lease.End.MayHavePassed():
			failure = "killed because " + Skipped
		default:
			continue
		}
		p.kill()
	}
}

func fromNow(d time.Duration) Moment { return At(time.Now()).Plus(d) }
