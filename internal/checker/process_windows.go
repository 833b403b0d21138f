package checker

import "syscall"

func newProcessGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// Stop asks the process to shut down gracefully: it hands over leadership and exits.
func (p *Process) Stop() { p.request(requestStop) }
