package guardian

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// adoptOrphans makes this process the parent of whatever loses its own below it, as a
// container makes its process 1. After an error, orphans are not found.
func adoptOrphans() error {
	err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	if err == nil {
		return nil
	}
	remedy := "allow it in the seccomp filter"
	if errors.Is(err, unix.EINVAL) {
		remedy = "an emulator, such as QEMU before 10, doesn't know it: use an image for this processor"
	}
	return fmt.Errorf("the system refuses prctl (%w), by which leader finds what a command leaves running: %s", err, remedy)
}

// takeName has top and the kernel's log call this process guardian, and not exe. The name has no "leader" in it:
// who kills leader by a part of its name must leave the guardian to clean up. prctl would name one thread only.
func takeName() { _ = os.WriteFile("/proc/self/comm", []byte("guardian"), 0) } // it works without, too

// checkProc reports why what a command leaves running could not be found: by processes, which compares the numbers in
// /proc with those of this PID namespace.
func checkProc() error {
	self, err := os.Readlink("/proc/self")
	switch {
	case err != nil:
		return fmt.Errorf("/proc is missing, where leader finds what a command leaves running: mount it (%w)", err)
	case self != strconv.Itoa(os.Getpid()):
		return errors.New("/proc is of another PID namespace, so leader can't find there what a command leaves running: " +
			"mount one for this namespace, as by unshare --mount-proc or bwrap --proc /proc")
	default:
		return nil
	}
}

// takeAlong has the kernel kill a process group when this process ends, in whatever way: its parent may be dead, too.
//
// When one end of a pipe is closed, the kernel signals the owner of the other one (fcntl(2), O_ASYNC). Only this
// process has the two ends, and never closes them. Both have the owner, since either may be closed first. The kernel
// holds the group itself, not its number, so this can't hit strangers.
func takeAlong(group int) {
	var ends [2]int
	if unix.Pipe2(ends[:], unix.O_CLOEXEC) != nil {
		return
	}
	for _, end := range ends {
		for _, set := range [][2]int{{unix.F_SETOWN, -group}, {unix.F_SETSIG, int(unix.SIGKILL)}, {unix.F_SETFL, unix.O_ASYNC}} {
			_, _ = unix.FcntlInt(uintptr(end), set[0], set[1]) // a sandbox may refuse: then the parent is left to do it
		}
	}
}

// awaitExit returns when the process has ended, and leaves it unreaped.
func awaitExit(cmd *exec.Cmd) {
	for errors.Is(unix.Waitid(unix.P_PID, cmd.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil), unix.EINTR) {
	}
}

// hasExited is awaitExit without waiting.
func hasExited(cmd *exec.Cmd) bool {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_PID, cmd.Process.Pid, &info, unix.WEXITED|unix.WNOWAIT|unix.WNOHANG, nil)
	return errors.Is(err, unix.ECHILD) || err == nil && info.Signo != 0
}

// leftBehind names what lives below this process, now that the command has ended.
func leftBehind(command int) (names []string) {
	all := processes()
	for pid, found := range all {
		if found.lives() && pid != command && all.depth(pid, os.Getpid(), nil) > 0 {
			names = append(names, fmt.Sprintf("%s (%d)", found.name, pid))
		}
	}
	slices.Sort(names)
	return names
}

// signalRunaways sends sig to what has left the process's group.
func (p *process) signalRunaways(sig syscall.Signal) {
	signalAll(descendants(nil, func(found branch) bool { return found.lives() && found.group != p.pid() }), sig)
}

func signalAll(held []*os.Process, sig syscall.Signal) {
	for _, process := range held {
		_ = process.Signal(sig)
		_ = process.Release()
	}
}

// killDescendants kills whatever is below this process, in whatever group or session,
// but the spared and what is below them. Who starts processes faster than they are found
// escapes it: it has to be called until nothingIsLeft.
func killDescendants(spared map[int]bool) {
	signalAll(descendants(spared, branch.lives), syscall.SIGKILL)
}

// descendants returns what is below this process and of that kind, children after their parents,
// but the spared and what is below them.
func descendants(spared map[int]bool, kind func(branch) bool) (held []*os.Process) {
	// Between being seen and being signalled a process may end, and its number be given
	// to somebody else: so all are held first, as pidfds, and then looked at again.
	all := processes()
	for pid, found := range all {
		if kind(found) && all.depth(pid, os.Getpid(), spared) > 0 {
			if process, err := os.FindProcess(pid); err == nil {
				held = append(held, process)
			}
		}
	}
	if held == nil {
		return nil
	}
	all = processes()
	depth := func(process *os.Process) int { return all.depth(process.Pid, os.Getpid(), spared) }
	held = slices.DeleteFunc(held, func(process *os.Process) bool {
		if depth(process) > 0 {
			return false
		}
		_ = process.Release()
		return true
	})
	slices.SortFunc(held, func(a, b *os.Process) int { return depth(a) - depth(b) })
	return held
}

// freeze stops the process and all below it, but what others have stopped: unfreeze spares that.
// Parents come first, and last when they go on: sudo stops itself when it sees that its child was
// stopped, and nobody would continue it.
func (p *process) freeze() {
	for more, tries := true, 0; more && tries < 10; tries++ { // who is faster at starting processes is looked for again soon
		more = false
		for _, process := range descendants(nil, branch.runs) {
			_ = process.Signal(syscall.SIGSTOP)
			if !slices.ContainsFunc(p.frozen, func(other *os.Process) bool { return other.Pid == process.Pid }) {
				p.frozen, more = append(p.frozen, process), true
			}
		}
	}
}

// unfreeze sends SIGCONT or SIGKILL to all that freeze has stopped. To kill parents first would not do: the
// kernel continues stopped process groups that lose them.
func (p *process) unfreeze(sig syscall.Signal) {
	slices.Reverse(p.frozen)
	signalAll(p.frozen, sig)
	p.frozen = nil
}

// reapOrphans takes the children that have ended, which nobody else does, but one.
func reapOrphans(but int) {
	for pid, found := range processes() {
		if found.dead && found.parent == os.Getpid() && pid != but {
			_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
		}
	}
}

// reapForgotten takes the children that had ended at the last look already, but one: what somebody
// waits for is gone by then. It returns those that have ended since.
func reapForgotten(last map[int]bool, but int) map[int]bool {
	dead := make(map[int]bool)
	for pid, found := range processes() {
		switch {
		case !found.dead || found.parent != os.Getpid() || pid == but:
		case last[pid]:
			_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
		default:
			dead[pid] = true
		}
	}
	return dead
}

// nothingIsLeft reaps all children, and reports whether there are none any more: then
// there is nothing below this process, since it adopts what loses its parent there. Where
// some are spared, that is not as sure: the others are looked for.
func nothingIsLeft(_ int, spared map[int]bool) bool {
	for {
		pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		if pid > 0 || errors.Is(err, syscall.EINTR) {
			continue
		}
		if errors.Is(err, syscall.ECHILD) {
			return true
		}
		break
	}
	if len(spared) == 0 {
		return false
	}
	all := processes()
	for pid := range all {
		if all.depth(pid, os.Getpid(), spared) > 0 {
			return false
		}
	}
	return true
}

// children are those of this process; as a rule, there are none.
func children() map[int]bool {
	if errors.Is(unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOWAIT|unix.WNOHANG, nil), unix.ECHILD) {
		return nil
	}
	all := make(map[int]bool)
	for pid, found := range processes() {
		if found.parent == os.Getpid() {
			all[pid] = true
		}
	}
	return all
}

// tree is every process there is, by its number.
type tree map[int]branch

type branch struct {
	name          string
	parent, group int
	dead          bool // and not yet reaped
	stopped       bool
}

func (b branch) lives() bool { return !b.dead }
func (b branch) runs() bool  { return !b.dead && !b.stopped }

// depth is how far a process is below another; 0 if it isn't, or if it is below one of the spared.
func (t tree) depth(pid, ancestor int, spared map[int]bool) int {
	for depth := range len(t) { // a loop that ends, whatever was read
		if spared[pid] {
			return 0
		}
		pid = t[pid].parent
		if pid == ancestor {
			return depth + 1
		}
		if pid <= 1 {
			return 0
		}
	}
	return 0
}

// processes reads /proc. Where that is missing, none is found.
func processes() tree {
	all := make(tree)
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		stat, err := os.ReadFile("/proc/" + entry.Name() + "/stat")
		if err != nil {
			continue
		}
		// proc_pid_stat(5): the number, the name in parentheses, which may hold anything, and more fields.
		end := bytes.LastIndexByte(stat, ')')
		fields := bytes.Fields(stat[end+1:])
		if len(fields) < 18 {
			continue
		}
		state, threads := fields[0][0], string(fields[17])
		parent, _ := strconv.Atoi(string(fields[1]))
		group, _ := strconv.Atoi(string(fields[2]))
		// Of a process whose first thread has ended, others may live on.
		name := string(stat[bytes.IndexByte(stat, '(')+1 : end])
		all[pid] = branch{name: name, parent: parent, group: group, dead: state == 'X' || state == 'Z' && (threads == "0" || threads == "1"), stopped: state == 'T'}
	}
	return all
}
