//go:build unix

package guardian

import (
	"fmt"
	"strings"
	"syscall"
	"time"
)

// The rest is what a command has left running when it ends: a pipe to its log, a mail program, a server that it
// has restarted. It may end by itself for Command.Linger, and is then told to end.

// restPatience is for the rest to end in, once it was told to.
const restPatience = 2 * time.Second

// mostNamed bounds how much of the rest is named.
const mostNamed = 10

// lookAfterRest tells what a command has left running to end, once its time is over.
func (s *supervisor) lookAfterRest() {
	s.noteExit()
	if s.byItself && !s.asked && time.Until(s.restBy) <= 0 {
		s.askToEnd(syscall.SIGTERM, restPatience)
	}
}

// noteExit looks whether the command itself has ended.
func (s *supervisor) noteExit() {
	if s.exited || !s.process.hasExited() {
		return
	}
	s.exited, s.byItself = true, !s.asked
	if s.asked {
		s.process.signalRunaways(s.askedBy) // only its group has been asked so far
		return
	}
	s.restBy = time.Now().Add(s.linger)
	_ = s.reports.Encode(report{Exited: true, Left: len(leftBehind(s.process.pid())) > 0}) // a parent that is gone wants to know nothing
}

// nameRest notes what of the rest does not end by itself.
func (s *supervisor) nameRest() {
	if s.rest != "" || !s.exited {
		return
	}
	names := leftBehind(s.process.pid())
	if more := len(names) - mostNamed; more > 0 {
		names = append(names[:mostNamed], fmt.Sprintf("and %d more", more))
	}
	s.rest = strings.Join(names, ", ")
}
