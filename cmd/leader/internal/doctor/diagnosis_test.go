package doctor

import (
	"testing"

	"example.com/leaderelection/cmd/leader/internal/report"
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
