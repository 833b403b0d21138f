package leaderelection_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection"
)

// journal is an append-only list that is safe for concurrent use.
type journal[T any] struct {
	mu      sync.Mutex
	entries []T
}

func (j *journal[T]) note(entry T) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entries = append(j.entries, entry)
}

func (j *journal[T]) read() []T {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.entries)
}

// eventLog is an Observer that records every event.
type eventLog struct{ journal[leaderelection.Event] }

func (l *eventLog) Observe(event leaderelection.Event) { l.note(event) }

// of returns the events of that kind.
func (l *eventLog) of(kind leaderelection.EventKind) []leaderelection.Event {
	return slices.DeleteFunc(l.read(), func(event leaderelection.Event) bool { return event.Kind != kind })
}

// last returns the latest event of that kind, the zero Event if there is none.
func (l *eventLog) last(kind leaderelection.EventKind) (event leaderelection.Event) {
	if all := l.of(kind); len(all) > 0 {
		event = all[len(all)-1]
	}
	return event
}

func (l *eventLog) kinds() (kinds []leaderelection.EventKind) {
	for _, event := range l.read() {
		kinds = append(kinds, event.Kind)
	}
	return kinds
}

// logbook is a slog.Handler that records every log record.
type logbook struct{ journal[slog.Record] }

func (b *logbook) logger() *slog.Logger { return slog.New(b) }

func (b *logbook) Enabled(context.Context, slog.Level) bool      { return true }
func (b *logbook) Handle(_ context.Context, r slog.Record) error { b.note(r); return nil }
func (b *logbook) WithAttrs([]slog.Attr) slog.Handler            { return b }
func (b *logbook) WithGroup(string) slog.Handler                 { return b }

// at returns the messages that were logged at that level.
func (b *logbook) at(level slog.Level) (messages []string) {
	for _, record := range b.read() {
		if record.Level == level && !isOfDefaultName(record) {
			messages = append(messages, record.Message)
		}
	}
	return messages
}

// isOfDefaultName reports whether r is the warning about the default election name, which nearly
// every test triggers.
func isOfDefaultName(r slog.Record) bool {
	return strings.HasPrefix(r.Message, "election has the default name")
}

// saying returns the messages at the given level that contain text.
func (b *logbook) saying(level slog.Level, text string) []string {
	return slices.DeleteFunc(b.at(level), func(message string) bool { return !strings.Contains(message, text) })
}

// diary records what happens in callbacks and work.
type diary struct{ journal[string] }

// noting returns a callback that records line.
func (d *diary) noting(line string) func() { return func() { d.note(line) } }

func (d *diary) mustRead(t *testing.T, want ...string) {
	t.Helper()
	if got := d.read(); !slices.Equal(got, want) {
		t.Fatalf("recorded %q, want %q", got, want)
	}
}

// mustCount fails the test unless got has want elements.
func mustCount[T any](t *testing.T, want int, what string, got []T) {
	t.Helper()
	if len(got) != want {
		t.Errorf("got %d %s, want %d: %+v", len(got), what, want, got)
	}
}

// mustSay fails the test unless err's message contains text.
func mustSay(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one that contains %q", err, text)
	}
}

// within fails the test if do takes longer than limit.
func within(t *testing.T, limit time.Duration, do func()) {
	t.Helper()
	began := time.Now()
	do()
	if took := time.Since(began); took > limit {
		t.Errorf("the call took %v, want at most %v", took, limit)
	}
}
