package report

import (
	"slices"
	"testing"
	"time"
)

func TestWhatIsNewsToWhoWatches(t *testing.T) {
	t.Parallel()
	end := time.Now()
	lasts, over := []pastTerm{{Term: 7, ID: "first"}}, []pastTerm{{Term: 7, ID: "first", Ended: &end, Reason: "stopped"}}
	led := Snapshot{Status: Status{State: "led", Leader: &Leader{ID: "first", Term: 7}}, History: History{Terms: lasts}}
	vacant := Snapshot{Status: Status{State: "vacant"}, History: History{Terms: lasts}}
	later := Snapshot{Status: vacant.Status, History: History{Terms: over}}
	fine, late := Snapshot{Status: Status{State: "vacant", Job: &LastRun{}}}, Snapshot{Status: Status{State: "vacant", Job: &LastRun{Overdue: true}}}
	for name, test := range map[string]struct {
		last, now Snapshot
		want      []string
	}{
		"a term ends, after the history was read": {led, vacant, []string{"nobody leads"}},
		"the history knows it, too":               {vacant, later, []string{"first does not lead any more (stopped)"}},
		"that was told":                           {later, later, nil},
		"a job is overdue":                        {fine, late, []string{"the next run is overdue"}},
		"it still is":                             {late, late, nil},
		"it ran":                                  {late, fine, nil},
	} {
		if news := Changes(test.last, test.now, false); !slices.Equal(news, test.want) {
			t.Errorf("%s: it tells %q, want %q", name, news, test.want)
		}
	}
}
