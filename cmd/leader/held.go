package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/logs"
)

// onFailureFlag is known to the root command, which holds the output back before anything is printed.
const onFailureFlag = "output-on-failure"

// heldOutput has what leader and its command print, so that it can be shown if they fail. It is kept in
// memory: a disk may be full. Of a long output that is the beginning and the end.
type heldOutput struct {
	in, out  *os.File      // a pipe: in is standard output and standard error meanwhile
	stderr   *os.File      // where the output is shown
	complete chan struct{} // closed once text is
	text     []byte
	cut      int // how many bytes were left out behind the first heldPart
	anyway   atomic.Bool
	hidden   atomic.Bool
}

// held is nil unless the output of this process is held back.
var held *heldOutput

const (
	heldPart     = 512 << 10       // bytes of the beginning, and of the end
	heldPatience = 2 * time.Second // for processes to end that could still print
)

// holdOutput begins to hold the output of this process back, and of those that it will start, if cmd
// is to do so. Where Go itself prints why leader has crashed, it goes on to do so.
func holdOutput(cmd *cobra.Command) error {
	if flag := cmd.Flags().Lookup(onFailureFlag); flag == nil || flag.Value.String() != "true" {
		return nil
	}
	out, in, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("--%s: %w", onFailureFlag, err)
	}
	// A command that outlives leader has some time to tidy up. SIGPIPE would end it at its first word if nobody
	// could read that. Linux can open a pipe for both, so that the command itself could.
	if both, err := os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", in.Fd()), os.O_RDWR, 0); err == nil {
		_ = in.Close()
		in = both
	}
	held = &heldOutput{in: in, out: out, stderr: os.Stderr, complete: make(chan struct{})}
	os.Stdout, os.Stderr = in, in
	go func() {
		defer close(held.complete)
		_, _ = io.Copy(held, out) // until nobody can print any more, or end's deadline
	}()
	return nil
}

// Write keeps the beginning and the end of the output.
func (h *heldOutput) Write(text []byte) (int, error) {
	h.text = append(h.text, text...)
	if extra := len(h.text) - 2*heldPart; extra > heldPart { // and not each time: what is kept has to be moved
		h.text = slices.Delete(h.text, heldPart, heldPart+extra)
		h.cut += extra
	}
	return len(text), nil
}

// showAnyway has end show the output also if leader succeeds: not all went well.
func (h *heldOutput) showAnyway() {
	if h != nil {
		h.anyway.Store(true)
	}
}

// hide has end take an exit status for no failure.
func (h *heldOutput) hide() {
	if h != nil {
		h.hidden.Store(true)
	}
}

// bypass is standard error for what can't wait for the end.
func (h *heldOutput) bypass() io.Writer {
	if h == nil {
		return logs.Stderr()
	}
	return h.stderr
}

// end shows the output if leader has failed. It is the last that leader does: nothing can be printed any more.
func (h *heldOutput) end(failed bool) {
	if h == nil {
		return
	}
	_ = h.in.Close()
	_ = h.out.SetReadDeadline(time.Now().Add(heldPatience))
	<-h.complete
	if (!failed || h.hidden.Load()) && !h.anyway.Load() {
		return
	}
	if h.cut > 0 {
		h.text = slices.Insert(h.text, heldPart, fmt.Appendf(nil, "\n[leader: %d bytes are left out here]\n", h.cut)...)
	}
	_, _ = h.stderr.Write(h.text)
}

// sayStatus has leader print something also if a job fails without a word: cron mails no empty output.
func sayStatus(err error) error {
	if silent, ok := errors.AsType[*statusError](err); ok && silent.err == nil && held != nil {
		return &statusError{silent.status, fmt.Errorf("the job has not succeeded: exit status %d", silent.status)}
	}
	return err
}
