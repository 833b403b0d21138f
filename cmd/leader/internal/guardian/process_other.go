//go:build unix && !linux

package guardian

import (
	"errors"
	"fmt"
	"os/exec"
	"syscall"
)

// adoptOrphans does nothing: process 1 reaps them, in its time.
func adoptOrphans() error { return errors.ErrUnsupported }

// takeName does nothing: the process has the name of the program.
func takeName() {}

// checkProc: there is nothing that needs /proc.
func checkProc() error { return nil }

// raiseScore does nothing: only Linux has such a score.
func raiseScore() (restore func()) { return func() {} }

// takeAlong does nothing: only Linux lets one choose the signal.
func takeAlong(int) {}

// awaitExit returns when the process has ended. There is no portable way to leave
// it unreaped, so that its group's number may in theory be given to others at once.
func awaitExit(cmd *exec.Cmd) { _ = cmd.Wait() }

// hasExited does not know earlier than awaitExit.
func hasExited(*exec.Cmd) bool { return false }

// leftBehind names the group, if it is not empty.
func leftBehind(group int) []string {
	if nothingIsLeft(group, nil) {
		return nil
	}
	return []string{fmt.Sprintf("the process group %d", group)}
}

// signalRunaways finds none.
func (p *process) signalRunaways(syscall.Signal) {}

// killDescendants finds none: the process group is all there is to go by.
func killDescendants(map[int]bool) {}

// freeze stops the process group.
func (p *process) freeze() { p.signal(syscall.SIGSTOP) }

// unfreeze continues or kills it.
func (p *process) unfreeze(sig syscall.Signal) { p.signal(sig) }

// reapOrphans has none to reap.
func reapOrphans(int) {}

// reapForgotten has none either.
func reapForgotten(map[int]bool, int) map[int]bool { return nil }

// nothingIsLeft reports whether the group is empty.
func nothingIsLeft(group int, _ map[int]bool) bool {
	return group == 0 || errors.Is(syscall.Kill(-group, 0), syscall.ESRCH)
}

func children() map[int]bool { return nil }
