// Package background records the child processes that must be allowed to finish, even when leader
// kills its other children.
package background

import (
	"maps"
	"os/exec"
	"sync"
)

var (
	mu      sync.Mutex
	running = map[int]bool{}
)

// Run is like cmd.Run, but lists the process in [PIDs] meanwhile.
func Run(cmd *exec.Cmd) error {
	if err := start(cmd); err != nil {
		return err
	}
	defer func() {
		mu.Lock()
		defer mu.Unlock()
		delete(running, cmd.Process.Pid)
	}()
	return cmd.Wait()
}

func start(cmd *exec.Cmd) error {
	mu.Lock()
	defer mu.Unlock()
	if err := cmd.Start(); err != nil {
		return err
	}
	running[cmd.Process.Pid] = true
	return nil
}

// PIDs returns a new set with the IDs of the processes that [Run] is waiting for.
func PIDs() map[int]bool {
	mu.Lock()
	defer mu.Unlock()
	return maps.Clone(running)
}
