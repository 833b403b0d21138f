package logs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// JSON logs must redact passwords in errors and URLs too.
func TestLogAsJSON(t *testing.T) {
	var out strings.Builder
	log := New(&out, JSON, slog.LevelInfo)
	log.Warn("leaderelection: slow", "error", errors.New("dial redis://u:p@host"), "remaining", 90*time.Second, "term", 7)
	if text := out.String(); !strings.HasSuffix(text, `"level":"WARN","msg":"slow","error":"dial redis://***@host","remaining":"1m30s","term":7}`+"\n") {
		t.Errorf("got %s, want the password redacted and the duration formatted", text)
	}
}

func TestLogLines(t *testing.T) {
	for name, test := range map[string]struct {
		log  func(*slog.Logger)
		want string
	}{
		"a change":         {func(l *slog.Logger) { l.Info("leading", "term", 7) }, "leader: leading term=7\n"},
		"a warning":        {func(l *slog.Logger) { l.Warn("slow") }, "leader: warn: slow\n"},
		"below level":      {func(l *slog.Logger) { l.Debug("detail") }, ""},
		"quoted":           {func(l *slog.Logger) { l.Info("m", "error", errors.New(`a "b"`)) }, `leader: m error="a \"b\""` + "\n"},
		"empty":            {func(l *slog.Logger) { l.Info("m", "leader", "") }, `leader: m leader=""` + "\n"},
		"a strange name":   {func(l *slog.Logger) { l.Info("m", "leader", "a\x1b[2J\xff") }, `leader: m leader="a\x1b[2J\xff"` + "\n"},
		"with":             {func(l *slog.Logger) { l.With("a", 1).Info("m", "b", 2) }, "leader: m a=1 b=2\n"},
		"groups":           {func(l *slog.Logger) { l.WithGroup("g").Info("m", "a", 1, slog.Group("h", "b", 2)) }, "leader: m g.a=1 g.h.b=2\n"},
		"no second prefix": {func(l *slog.Logger) { l.Info("leaderelection: m") }, "leader: m\n"},
		"a setting":        {func(l *slog.Logger) { l.Info("long LockTTL", "election", "LockTTL") }, "leader: long --ttl election=LockTTL\n"},
		"credentials":      {func(l *slog.Logger) { l.Info("m", "url", "redis://u:p@host") }, "leader: m url=redis://***@host\n"},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			test.log(New(&out, Lines, slog.LevelInfo))
			if out.String() != test.want {
				t.Errorf("got %q, want %q", out.String(), test.want)
			}
		})
	}
}

func TestJournalLinesHavePriorityPrefixes(t *testing.T) {
	var out strings.Builder
	log := New(&out, Journal, slog.LevelInfo)
	log.Info("leading")
	log.Warn("slow")
	log.Error("broken")
	writeError(&out, Journal, "refused:\nno login")
	if want := "<6>leader: leading\n<4>leader: warn: slow\n<3>leader: error: broken\n<3>leader: refused:\n<3>no login\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

// newPipedWriter returns an asyncWriter and the reading end of the pipe that it writes to.
func newPipedWriter(t *testing.T) (*asyncWriter, io.Reader) {
	reader, writer := io.Pipe()
	log := newAsyncWriter(writer, Lines)
	t.Cleanup(func() { _ = writer.Close(); close(log.lines) })
	return log, reader
}

func TestStalledReaderDoesNotBlockTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, reader := newPipedWriter(t)
		start := time.Now()
		for n := range backlog + 8 {
			_, _ = fmt.Fprintf(log, "line %d\n", n)
		}
		if took := time.Since(start); took != lineTimeout {
			t.Errorf("the writes took %v, want %v for the first and no time for the others", took, lineTimeout)
		}

		var read bytes.Buffer
		go func() { _, _ = io.Copy(&read, reader) }()
		synctest.Wait()
		lines := strings.SplitAfter(read.String(), "\n")
		// One line was being written, and the backlog was full.
		if len(lines) != backlog+3 || lines[0] != "line 0\n" || lines[backlog] != fmt.Sprintf("line %d\n", backlog) ||
			!strings.HasSuffix(lines[backlog+1], "lost=7\n") {
			t.Errorf("got %d lines, from %q to %q; want the first line, a full backlog and a warning with lost=7", len(lines), lines[0], lines[max(0, len(lines)-3):])
		}

		_, _ = fmt.Fprint(log, "another\n")
		synctest.Wait()
		if !strings.HasSuffix(read.String(), "another\n") {
			t.Error("a line was not written immediately after the reader recovered")
		}
	})
}

// On exit, leader waits for a slow reader, but gives up on a reader that never reads.
func TestLogIsCompleteAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, reader := newPipedWriter(t)
		for n := range 3 {
			_, _ = fmt.Fprintf(log, "line %d\n", n)
		}
		var read bytes.Buffer
		go func() {
			time.Sleep(flushTimeout / 2)
			_, _ = io.Copy(&read, reader)
		}()
		log.flush()
		synctest.Wait()
		if got := read.String(); got != "line 0\nline 1\nline 2\n" {
			t.Errorf("got %q after flush, want all three lines", got)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		log, _ := newPipedWriter(t)
		_, _ = fmt.Fprint(log, "unread\n")
		start := time.Now()
		log.flush()
		if took := time.Since(start); took != flushTimeout {
			t.Errorf("flush took %v, want %v", took, flushTimeout)
		}
	})
}

func TestFinalLogFollowsTheError(t *testing.T) {
	var out strings.Builder
	output := NewOutput(func() io.Writer { return &out })
	output.FinalLog().Warn("interrupted", "election", "invoices")
	output.Error("timed out")
	output.Close(true)
	if got, want := out.String(), "leader: timed out\nleader: warn: interrupted election=invoices\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
