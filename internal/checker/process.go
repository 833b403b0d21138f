//go:build linux || darwin

package checker

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"

	"example.com/leaderelection/internal/child"
)

// Process is a candidate process, seen from its parent.
type Process struct {
	*child.Process // when it has Ended, all that it has printed is in the History

	Name     string // in the History; also of a process that is started again a new one
	Settings Settings

	command *exec.Cmd
	stderr  tail
}

// Start starts a candidate process: the program and arguments given, which must
// end up in Run. What it prints goes to history under the name given.
func Start(name string, command []string, settings Settings, history *History) (*Process, error) {
	text, err := json.Marshal(settings)
	if err != nil {
		return nil, err
	}
	p := &Process{Name: name, Settings: settings, command: exec.Command(command[0], command[1:]...)}
	p.command.Env = append(os.Environ(), environment+"="+string(text))
	p.command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // no ctrl-C of the terminal reaches it: its parent ends it in its own way
	p.command.Stderr = &p.stderr
	_, inErr := p.command.StdinPipe() // kept open by command until its end, or ours
	printed, err := p.command.StdoutPipe()
	if err = errors.Join(inErr, err); err == nil {
		p.Process, err = child.StartAnd(p.command, func() error {
			history.listen(name, bufio.NewScanner(printed))
			return p.command.Wait()
		})
	}
	if err != nil {
		return nil, fmt.Errorf("candidate %s: %w", name, err)
	}
	return p, nil
}

// listen adds what a process prints, until it ends.
func (h *History) listen(name string, printed *bufio.Scanner) {
	for printed.Scan() {
		var record Record
		if json.Unmarshal(printed.Bytes(), &record) == nil { // it may have been killed in the middle of a line
			h.Add(name, record)
		}
	}
}

// Stop asks it to stop: it hands over and exits.
func (p *Process) Stop() { p.signal(syscall.SIGTERM) }

// Hang has its work wait for an answer that never comes, until the term ends.
func (p *Process) Hang() { p.signal(syscall.SIGUSR1) }

// Freeze pauses the whole process, until Thaw or Kill.
func (p *Process) Freeze() { p.signal(syscall.SIGSTOP) }

// Thaw lets a frozen process go on.
func (p *Process) Thaw() { p.signal(syscall.SIGCONT) }

func (p *Process) signal(signal syscall.Signal) {
	_ = p.Signal(signal) // an error says that it has exited
}

// Log returns the last lines that the process has logged, and how it has ended.
func (p *Process) Log() string {
	if p.HasEnded() {
		return fmt.Sprintln(p.stderr.String(), "ended:", p.command.ProcessState)
	}
	return p.stderr.String()
}

// tail keeps the end of what is written to it.
type tail struct {
	mu   sync.Mutex
	text []byte
}

const tailLength = 16 << 10

func (t *tail) Write(text []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, text...)
	if len(t.text) > tailLength {
		t.text = t.text[len(t.text)-tailLength:]
	}
	return len(text), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.text)
}
