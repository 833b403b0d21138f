//go:build linux || darwin || windows

package checker

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"

	"example.com/leaderelection/internal/child"
)

// Process is the parent's handle on a candidate process.
type Process struct {
	*child.Process // once Ended is closed, all of its output is in the History

	Name     string // the name in the History; a restarted process needs a new one
	Settings Settings

	command *exec.Cmd
	stdin   io.Writer
	stderr  tail
}

// Start starts a candidate process. command holds the program and its arguments, and that program
// must call [Run]. The records that the process prints are added to history under name.
func Start(name string, command []string, settings Settings, history *History) (*Process, error) {
	text, err := json.Marshal(settings)
	if err != nil {
		return nil, err
	}
	p := &Process{Name: name, Settings: settings, command: exec.Command(command[0], command[1:]...)}
	p.command.Env = append(os.Environ(), settingsEnv+"="+string(text))
	// Use a separate process group, so that Ctrl-C in the terminal does not reach the candidate and
	// the parent decides how to stop it.
	p.command.SysProcAttr = newProcessGroup()
	p.command.Stderr = &p.stderr
	stdin, inErr := p.command.StdinPipe() // stays open until the child or this process exits
	p.stdin = stdin
	printed, err := p.command.StdoutPipe()
	err = errors.Join(inErr, err)
	if err == nil {
		p.Process, err = child.StartWithWait(p.command, func() error {
			history.collect(name, bufio.NewScanner(printed))
			return p.command.Wait()
		})
	}
	if err != nil {
		return nil, fmt.Errorf("candidate %s: %w", name, err)
	}
	return p, nil
}

// collect adds the records that a process prints, until its output ends.
func (h *History) collect(name string, printed *bufio.Scanner) {
	for printed.Scan() {
		var record Record
		if json.Unmarshal(printed.Bytes(), &record) == nil { // a killed process can leave a partial line
			h.Add(name, record)
		}
	}
}

// The requests that a parent writes to a candidate's standard input.
const (
	requestStop = 's' // only on Windows, which has no SIGTERM
	requestHang = 'h'
)

// Hang makes the process's work block without reporting progress until the term ends.
func (p *Process) Hang() { p.request(requestHang) }

func (p *Process) request(request byte) {
	_, _ = p.stdin.Write([]byte{request}) // fails only if the process has exited
}

// Log returns the last lines that the process logged, followed by its exit status if it has exited.
func (p *Process) Log() string {
	if p.HasEnded() {
		return fmt.Sprintln(p.stderr.String(), "ended:", p.command.ProcessState)
	}
	return p.stderr.String()
}

// tail is an io.Writer that keeps the last tailLength bytes written to it.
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
