// Package logs writes the log of leader, and what leader has failed by.
package logs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/journal"
	"golang.org/x/term"

	"example.com/leaderelection/cmd/leader/internal/text"
)

// Style is how lines are written.
type Style int32

// The styles.
const (
	Lines      Style = iota // at a terminal
	TimedLines              // to a file, or a pipe
	JSON
	Journal // of systemd, which has the times, and takes the priority from the beginning of a line
)

// styleOf is the style for the flag --log-format.
func styleOf(format string) Style {
	if format == "json" {
		return JSON
	}
	if collected, _ := journal.StderrIsJournalStream(); collected {
		return Journal
	}
	if term.IsTerminal(int(os.Stderr.Fd())) {
		return Lines
	}
	return TimedLines
}

const timeFormat = "2006-01-02T15:04:05.000Z07:00"

// prefix is what a line begins with.
func (s Style) prefix(t time.Time, level slog.Level) string {
	switch s {
	case Lines:
		return "leader: "
	case Journal:
		return priority(level) + "leader: "
	default:
		return t.Format(timeFormat) + " leader: "
	}
}

// priority is as sd-daemon(3) has it. So journalctl -p warning shows warnings and errors.
func priority(level slog.Level) string {
	switch {
	case level >= slog.LevelError:
		return "<3>"
	case level >= slog.LevelWarn:
		return "<4>"
	default:
		return "<6>"
	}
}

// writeError writes the error by which leader ends.
func writeError(w io.Writer, style Style, message string) {
	if style == JSON {
		slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{ReplaceAttr: readable})).Error(message)
		return
	}
	lines := text.PrintableLines(text.Plain(message))
	if style == Journal {
		lines = strings.ReplaceAll(lines, "\n", "\n"+priority(slog.LevelError))
	}
	_, _ = fmt.Fprintln(w, style.prefix(time.Now(), slog.LevelError)+lines)
}

// New returns a logger for records of that level and above. A record is one Write, so that the output
// of the command doesn't tear it.
func New(w io.Writer, style Style, level slog.Level) *slog.Logger {
	if style == JSON {
		return slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: func(groups []string, attr slog.Attr) slog.Attr {
			if len(groups) == 0 && attr.Key == slog.MessageKey {
				attr = slog.String(attr.Key, text.WithFlags(attr.Value.String()))
			}
			return readable(groups, attr)
		}}))
	}
	line := &line{out: w}
	attributes := slog.NewTextHandler(line, &slog.HandlerOptions{Level: level, ReplaceAttr: func(groups []string, attr slog.Attr) slog.Attr {
		if len(groups) == 0 && (attr.Key == slog.TimeKey || attr.Key == slog.LevelKey || attr.Key == slog.MessageKey) {
			return slog.Attr{} // lineHandler writes these
		}
		return readable(groups, attr)
	}})
	return slog.New(lineHandler{attributes, line, style})
}

// readable removes passwords, and digits that tell nobody anything.
func readable(_ []string, attr slog.Attr) slog.Attr {
	switch value := attr.Value.Any().(type) {
	case time.Time:
		return slog.String(attr.Key, value.Format(timeFormat))
	case time.Duration:
		precision := time.Millisecond
		if value.Abs() < time.Second {
			precision = time.Microsecond
		}
		return slog.String(attr.Key, value.Round(precision).String())
	case string:
		if attr.Key == "warning" || attr.Key == "name" { // the library's sentences; other strings are data
			value = text.WithFlags(value)
		}
		return slog.String(attr.Key, text.Plain(value))
	case error:
		return slog.String(attr.Key, text.Plain(text.WithFlags(value.Error())))
	default:
		return attr
	}
}

// lineHandler writes lines that read well between the output of the command:
//
//	leader: leading term=7 key=reports
type lineHandler struct {
	slog.Handler // of the attributes; it writes into line
	line         *line
	style        Style
}

// line is the one that is being written.
type line struct {
	mu sync.Mutex
	bytes.Buffer
	out io.Writer
}

func (h lineHandler) Handle(ctx context.Context, record slog.Record) error {
	h.line.mu.Lock()
	defer h.line.mu.Unlock()
	h.line.Reset()
	h.line.WriteString(h.style.prefix(record.Time, record.Level))
	if record.Level >= slog.LevelWarn {
		h.line.WriteString(strings.ToLower(record.Level.String()) + ": ")
	}
	h.line.WriteString(text.Plain(text.WithFlags(record.Message)) + " ")
	if err := h.Handler.Handle(ctx, record); err != nil {
		return err
	}
	_, err := h.line.out.Write(append(bytes.TrimRight(h.line.Bytes(), " \n"), '\n'))
	return err
}

func (h lineHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return lineHandler{h.Handler.WithAttrs(attrs), h.line, h.style}
}

func (h lineHandler) WithGroup(name string) slog.Handler {
	return lineHandler{h.Handler.WithGroup(name), h.line, h.style}
}
