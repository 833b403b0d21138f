package report

import (
	"errors"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
)

// tableOf is what people read.
func tableOf(t *testing.T, table func(*tabwriter.Writer)) string {
	t.Helper()
	var text strings.Builder
	must.Succeed(t, AsTable.Write(&text, nil, table))
	return strings.Join(strings.Fields(text.String()), " ")
}

func TestStatusTellsTheLeadersProgram(t *testing.T) {
	for want, leader := range map[string]contract.Leader{
		"program billing v1.2.3":           {Term: 7, About: contract.About{Program: "billing v1.2.3"}},
		"program one with an old release":  {Term: 7},
		"program one without this library": {},
	} {
		expectIn(t, tableOf(t, StatusOf("nightly", contract.Inspection{State: contract.State{Leader: &leader}}).Table), want)
	}
}

// Else people ask why none of them leads.
func TestStatusWithoutALeaderWarnsOfCandidatesThatHaveEnded(t *testing.T) {
	const warning = "those that have just ended"
	found := contract.Inspection{Present: []contract.Presence{{ID: "b"}}}
	expectIn(t, tableOf(t, StatusOf("nightly", found).Table), warning)
	found.Leader = &contract.Leader{}
	if text := tableOf(t, StatusOf("nightly", found).Table); strings.Contains(text, warning) {
		t.Error(text)
	}
}

// Redis has candidates by when they were heard of, which would have them change places.
func TestCandidatesKeepTheirPlaces(t *testing.T) {
	s := StatusOf("nightly", contract.Inspection{Present: []contract.Presence{{ID: "b"}, {ID: "c", Priority: 5}, {ID: "a"}, {ID: "d", Priority: -1}}})
	var names string
	for _, c := range s.Candidates {
		names += c.ID
	}
	if names != "cabd" {
		t.Errorf("%q, want the highest priority first, and names in their order", names)
	}
}

func TestWhyAnInstanceDoesNotLead(t *testing.T) {
	for want, bid := range map[string]leaderelection.Event{
		"the store has not answered":    {Kind: leaderelection.CampaignStarted},
		"connection refused":            {Kind: leaderelection.AttemptFailed, Err: errors.New("connection refused")},
		"elections are paused by alice": {Kind: leaderelection.Refused, State: contract.State{Verdict: contract.Paused, Pause: &contract.Pause{By: "alice"}}},
		"first leads":                   {Kind: leaderelection.Refused, Leader: "first"},
		"nobody may lead for another 5.0s: " + quarantineReason: {Kind: leaderelection.Refused, State: contract.State{Verdict: contract.Quarantined, Remaining: 5 * time.Second}},
		"another candidate may lead first":                      {Kind: leaderelection.Refused},
	} {
		if got := WhyNotLeading(bid); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func expectIn(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want it to contain %q", got, want)
	}
}
