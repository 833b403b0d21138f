package logs

import (
	"bytes"
	"io"
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	lineTimeout  = 100 * time.Millisecond // how long Write waits for its line to be written
	backlog      = 1000                   // maximum number of lines queued for a slow reader
	flushTimeout = 2 * time.Second        // how long leader waits for the queued lines when it exits
)

// asyncWriter writes log lines to a destination that can block, such as a terminal after Ctrl-S or
// a hung log collector. A leader that blocked on its log would keep its lease without doing any
// work.
//
// Write normally waits until the line is written, so that the line stays in order with other
// output. If that takes longer than lineTimeout, later calls return immediately until the backlog
// has drained. Lines that do not fit in the backlog are dropped and counted.
type asyncWriter struct {
	lines   chan queuedLine
	stalled atomic.Bool // a Write timed out, and the backlog has not drained since
	dropped atomic.Int64
}

type queuedLine struct {
	text    []byte
	written chan struct{} // closed once text has been written
}

// newAsyncWriter returns an asyncWriter for w. Its goroutine runs until the process exits.
func newAsyncWriter(w io.Writer, style Style) *asyncWriter {
	a := &asyncWriter{lines: make(chan queuedLine, backlog)}
	go func() {
		for next := range a.lines {
			if len(next.text) > 0 {
				_, _ = w.Write(next.text)
			}
			close(next.written)
			if len(a.lines) > 0 {
				continue
			}
			a.stalled.Store(false)
			if lost := a.dropped.Swap(0); lost > 0 {
				New(w, style, slog.LevelWarn).Warn("dropped log lines because the log reader was too slow", "lost", lost)
			}
		}
	}()
	return a
}

func (a *asyncWriter) Write(text []byte) (int, error) {
	next := queuedLine{bytes.Clone(text), make(chan struct{})}
	select {
	case a.lines <- next:
	default:
		a.dropped.Add(1)
		return len(text), nil
	}
	if a.stalled.Load() {
		return len(text), nil
	}
	select {
	case <-next.written:
	case <-time.After(lineTimeout):
		a.stalled.Store(true)
	}
	return len(text), nil
}

// flush waits up to flushTimeout for all queued lines to be written.
func (a *asyncWriter) flush() {
	last, limit := queuedLine{written: make(chan struct{})}, time.After(flushTimeout)
	select {
	case a.lines <- last:
	case <-limit:
		return
	}
	select {
	case <-last.written:
	case <-limit:
	}
}
