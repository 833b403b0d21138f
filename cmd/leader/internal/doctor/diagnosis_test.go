package doctor

import (
	"errors"
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/internal/errkind"
)

func TestHeadlineStartsWithTheCondition(t *testing.T) {
	t.Parallel()
	healthy := &report.Condition{Name: report.Healthy, Severity: report.OK}
	for _, test := range []struct {
		condition *report.Condition
		electable Electable
		status    Status
		want      string
	}{
		{healthy, Yes, OK, "mail: healthy; summary"},
		{&report.Condition{Name: report.Failing, Severity: report.Problem}, Yes, Warn, "mail: FAILING; summary"},
		{&report.Condition{Name: report.Paused, Severity: report.Warning}, No, Warn, "mail: paused; summary"},
		{healthy, NotKnown, Warn, "mail: summary"},
		{healthy, Yes, Fail, "mail: summary"},
		{nil, NotKnown, Fail, "mail: summary"},
	} {
		d := Diagnosis{Election: "mail", Status: test.status, Answer: Answer{Condition: test.condition, Electable: test.electable, Summary: "summary"}}
		if got := d.headline(); got != test.want {
			t.Errorf("%v, electable %s, %s: got %q, want %q", test.condition, test.electable, test.status, got, test.want)
		}
	}
}

func TestCommandsAreNotWrapped(t *testing.T) {
	t.Parallel()
	const command = "leader resume --key 'two  spaces and\u3000a wide one'"
	const do = "when the pause is no longer needed, run:\n" + command
	check := Result{Check: "election", Status: OK}
	check.warn("paused", do)
	check.warn("slow", "wait")
	d := Diagnosis{Answer: Answer{Do: do}, Checks: []Result{check}}
	for width := 40; width <= 120; width++ {
		if got := d.table(width, false); strings.Count(got, "  "+command+"\n") != 2 || !strings.Contains(got, "  wait\n") {
			t.Fatalf("width %d: got\n%s\nwant the command twice on its own line, and then the other remedy", width, got)
		}
	}
}

func TestRejectionHasItsOwnCauseAndRemedy(t *testing.T) {
	t.Parallel()
	err := &errkind.RejectionError{Problem: "locked", Remedy: "unlock it", Err: errors.New("reply")}
	if got, want := reason(err)+": "+remedyOf(err), "locked (reply): unlock it"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
