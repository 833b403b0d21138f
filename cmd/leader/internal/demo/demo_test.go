//go:build linux || darwin || windows

package demo

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"example.com/leaderelection/internal/checker"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestResult(t *testing.T) {
	failed := errors.New("no leader")
	overlap := []checker.Violation{{Rule: checker.OneLeader, For: time.Second}}
	for name, test := range map[string]struct {
		violations []checker.Violation
		err, want  error
	}{
		"success":                     {nil, nil, nil},
		"ctrl-C":                      {nil, context.Canceled, nil},
		"timeout":                     {nil, failed, failed},
		"two leaders":                 {overlap, nil, ErrPromiseBroken},
		"two leaders before ctrl-C":   {overlap, context.Canceled, ErrPromiseBroken},
		"two leaders, then a timeout": {overlap, failed, ErrPromiseBroken},
	} {
		t.Run(name, func(t *testing.T) {
			if got := result(test.violations, test.err); !errors.Is(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func TestSummary(t *testing.T) {
	const want = `
scenario              without a leader  what happened
graceful stop         1ms               c stopped; a took over
Redis loses its data  none              a is still the leader

There were never two leaders at once, and term numbers only increased.
`
	got := summary([]outcome{
		{"graceful stop", "c stopped; a took over", 1300 * time.Microsecond},
		{"Redis loses its data", "a is still the leader", 0},
	}, nil)
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestVerdictReportsViolations(t *testing.T) {
	overlap := checker.Violation{Rule: checker.OneLeader, For: 20 * time.Millisecond, Details: "a#1 in term 1, and b#1 in term 2"}
	got := summary(nil, []checker.Violation{overlap})
	for _, text := range []string{"TWO LEADERS AT THE SAME TIME (overlaps: 1)", "for 20ms: a#1 in term 1, and b#1 in term 2"} {
		if !strings.Contains(got, text) {
			t.Errorf("got %q, want it to contain %q", got, text)
		}
	}
	if got := verdict(1, []checker.Violation{{Rule: checker.TermsGrow}}); !strings.Contains(got, "another guarantee was violated") {
		t.Errorf("verdict for a term that did not increase = %q, want it to report a violation", got)
	}
}
