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

// Errors and URLs must show no password there, either.
func TestLogAsJSON(t *testing.T) {
	var out strings.Builder
	log := New(&out, JSON, slog.LevelInfo)
	log.Warn("leaderelection: slow", "error", errors.New("dial redis://u:p@host"), "remaining", 90*time.Second, "term", 7)
	if text := out.String(); !strings.HasSuffix(text, `"level":"WARN","msg":"slow","error":"dial redis://***@host","remaining":"1m30s","term":7}`+"\n") {
		t.Error(text)
	}
}

func TestLogLines(t *testing.T) {
	for name, test := range map[string]struct {
		log  func(*slog.Logger)
		want string
	}{
		"a change":       {func(l *slog.Logger) { l.Info("leading", "term", 7) }, "leader: leading term=7\n"},
		"a warning":      {func(l *slog.Logger) { l.Warn("slow") }, "leader: warn: slow\n"},
		"below level":    {func(l *slog.Logger) { l.Debug("detail") }, ""},
		"quoted":         {func(l *slog.Logger) { l.Info("m", "error", errors.New(`a "b"`)) }, `leader: m error="a \"b\""` + "\n"},
		"empty":          {func(l *slog.Logger) { l.Info("m", "leader", "") }, `leader: m leader=""` + "\n"},
		"a strange name": {func(l *slog.Logger) { l.Info("m", "leader", "a\x1b[2J\xff") }, `leader: m leader="a\x1b[2J\xff"` + "\n"},
		"with":           {func(l *slog.Logger) { l.With("a", 1).Info("m", "b", 2) }, "leader: m a=1 b=2\n"},
		"groups":         {func(l *slog.Logger) { l.WithGroup("g").Info("m", "a", 1, slog.Group("h", "b", 2)) }, "leader: m g.a=1 g.h.b=2\n"},
		"no second one":  {func(l *slog.Logger) { l.Info("leaderelection: m") }, "leader: m\n"},
		"a setting":      {func(l *slog.Logger) { l.Info("long LockTTL", "election", "LockTTL") }, "leader: long --ttl election=LockTTL\n"},
		"credentials":    {func(l *slog.Logger) { l.Info("m", "url", "redis://u:p@host") }, "leader: m url=redis://***@host\n"},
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

func TestTheJournalIsToldPriorities(t *testing.T) {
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

// piped is a log, and the end at which it can be read.
func piped(t *testing.T) (*asyncWriter, io.Reader) {
	reader, writer := io.Pipe()
	log := newAsyncWriter(writer, Lines)
	t.Cleanup(func() { _ = writer.Close(); close(log.lines) })
	return log, reader
}

func TestLogThatNobodyReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, reader := piped(t)
		began := time.Now()
		for n := range backlog + 8 {
			_, _ = fmt.Fprintf(log, "line %d\n", n)
		}
		if took := time.Since(began); took != lineTimeout {
			t.Errorf("they took %v, want %v for the first, and no time for the others", took, lineTimeout)
		}

		var read bytes.Buffer
		go func() { _, _ = io.Copy(&read, reader) }()
		synctest.Wait()
		lines := strings.SplitAfter(read.String(), "\n")
		// One is being written, and as many as fit are kept.
		if len(lines) != backlog+3 || lines[0] != "line 0\n" || lines[backlog] != fmt.Sprintf("line %d\n", backlog) ||
			!strings.HasSuffix(lines[backlog+1], "lost=7\n") {
			t.Errorf("%d lines, from %q to %q", len(lines), lines[0], lines[max(0, len(lines)-3):])
		}

		_, _ = fmt.Fprint(log, "another\n")
		synctest.Wait()
		if !strings.HasSuffix(read.String(), "another\n") {
			t.Error("a line is not written at once that is read again")
		}
	})
}

// At its end leader waits for a reader that is slow, and not for ever for one that isn't there.
func TestLogIsCompleteAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, reader := piped(t)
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
			t.Errorf("read at the end: %q", got)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		log, _ := piped(t)
		_, _ = fmt.Fprint(log, "unread\n")
		began := time.Now()
		log.flush()
		if took := time.Since(began); took != flushTimeout {
			t.Errorf("it waits for %v", took)
		}
	})
}
