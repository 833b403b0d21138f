package logs

import (
	"bytes"
	"io"
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	lineTimeout  = 100 * time.Millisecond // for a line to be written
	backlog      = 1000                   // lines that are kept for a reader that is late
	flushTimeout = 2 * time.Second        // for all of them, when leader ends
)

// asyncWriter writes lines to a reader that may have stopped to read: a terminal after ctrl-S, or a log
// collector that hangs. A leader that waited for the reader would keep its lease, and do no work.
//
// Write returns when the line is written, so that the output of others keeps its place before and after
// it. If that takes longer than lineTimeout, Write returns at once until the backlog is written. Lines
// that don't fit into the backlog are lost, and counted.
type asyncWriter struct {
	lines chan queued
	late  atomic.Bool // a Write has waited in vain, and the backlog has not been written since
	lost  atomic.Int64
}

type queued struct {
	text    []byte
	written chan struct{} // closed then
}

// newAsyncWriter starts a goroutine that ends with the program.
func newAsyncWriter(w io.Writer, style Style) *asyncWriter {
	u := &asyncWriter{lines: make(chan queued, backlog)}
	go func() {
		for next := range u.lines {
			if len(next.text) > 0 {
				_, _ = w.Write(next.text)
			}
			close(next.written)
			if len(u.lines) > 0 {
				continue
			}
			u.late.Store(false)
			if lost := u.lost.Swap(0); lost > 0 {
				New(w, style, slog.LevelWarn).Warn("lines of the log are lost, since nobody read them", "lost", lost)
			}
		}
	}()
	return u
}

func (u *asyncWriter) Write(text []byte) (int, error) {
	next := queued{bytes.Clone(text), make(chan struct{})}
	select {
	case u.lines <- next:
	default:
		u.lost.Add(1)
		return len(text), nil
	}
	if u.late.Load() {
		return len(text), nil
	}
	select {
	case <-next.written:
	case <-time.After(lineTimeout):
		u.late.Store(true)
	}
	return len(text), nil
}

// flush waits until all lines are written, but no longer than flushTimeout.
func (u *asyncWriter) flush() {
	last, limit := queued{written: make(chan struct{})}, time.After(flushTimeout)
	select {
	case u.lines <- last:
	case <-limit:
		return
	}
	select {
	case <-last.written:
	case <-limit:
	}
}
