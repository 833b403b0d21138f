//go:build unix

package cli

import (
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

func TestStatusOmitsNoCandidatesWarningWhereItDoesNotApply(t *testing.T) {
	const none = "none: no instance would take over"
	led := contract.State{Term: 7, Leader: &contract.Leader{Term: 7}}
	for name, test := range map[string]struct {
		url   string
		found contract.Inspection
	}{
		"a store without a member list": {"kubernetes://", contract.Inspection{State: led}},
		"a candidate":                   {"redis://", contract.Inspection{State: led, Members: []contract.MemberEntry{{ID: "b"}}}},
		"a job":                         {"redis://", contract.Inspection{State: contract.State{Term: 7, Run: &contract.Run{}}}},
		"a lock of another program":     {"redis://", contract.Inspection{State: contract.State{Term: 7, Leader: &contract.Leader{}}}},
		"a nonexistent election":        {"redis://", contract.Inspection{}},
	} {
		q := queryFlags{key: "nightly"}
		q.location.URL = test.url
		var text strings.Builder
		must.Succeed(t, report.AsTable.Write(&text, nil, q.statusOf(test.found).Table))
		if strings.Contains(text.String(), none) {
			t.Errorf("%s: got\n%s\nwant no %q", name, &text, none)
		}
	}
}
