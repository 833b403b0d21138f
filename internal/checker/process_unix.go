//go:build linux || darwin

package checker

import "syscall"

func newProcessGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// Stop asks the process to shut down gracefully: it hands over leadership and exits.
func (p *Process) Stop() { p.signal(syscall.SIGTERM) }

// Freeze pauses the whole process, until Thaw or Kill.
func (p *Process) Freeze() { p.signal(syscall.SIGSTOP) }

// Thaw resumes a frozen process.
func (p *Process) Thaw() { p.signal(syscall.SIGCONT) }

func (p *Process) signal(signal syscall.Signal) {
	_ = p.Signal(signal) // fails only if the process has exited
}
