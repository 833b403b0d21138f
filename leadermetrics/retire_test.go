package leadermetrics_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// The manual says which alert to silence for a retired election, and for how long. The alert must
// resolve well within that time.
func TestAlertsOfARetiredElection(t *testing.T) {
	promtool := servertest.Program(t, "promtool", "apt-get install prometheus")
	const advice = "`NobodyLeads` for two hours if it is a service, or its `JobNotDone` for three days"
	section := docexample.Section(t, "../docs/operations/routine.md", "## Retire a job or service")
	if !strings.Contains(section, advice) {
		t.Fatalf("got the section\n%s\nwant the advice that this test checks: %s", section, advice)
	}
	exit := (*scrapedFleet).stopAll
	keepRunning := func(f *scrapedFleet) {
		for _, i := range f.instances {
			must.Succeed(f.T, i.Stop())
		}
	}
	forget := func(f *scrapedFleet) {
		keepRunning(f)
		for _, i := range f.instances {
			i.metrics.Forget("invoices")
		}
	}
	for name, test := range map[string]struct {
		isService bool
		retire    func(*scrapedFleet)
		alert     string
		end       time.Duration // at which the alert resolves
		persists  bool          // the alert outlasts that time
	}{
		"a service exits":             {isService: true, retire: exit, alert: "NobodyLeads", end: time.Hour},
		"a service calls Forget":      {isService: true, retire: forget, alert: "NobodyLeads", end: time.Hour},
		"a service keeps its metrics": {isService: true, retire: keepRunning, alert: "NobodyLeads", end: time.Hour, persists: true},
		"a job exits":                 {retire: exit, alert: "JobNotDone", end: 2 * day},
		"a job calls Forget":          {retire: forget, alert: "JobNotDone", end: 2 * day},
		"a job keeps its metrics":     {retire: keepRunning, alert: "JobNotDone", end: 2 * day, persists: true},
	} {
		t.Run(name, func(t *testing.T) {
			step := test.end / 48
			margin := 3 * step
			firing := []string{test.alert}
			var afterward []string
			if test.persists {
				afterward = firing
			}
			var f *scrapedFleet
			var queries []any
			synctest.Test(t, func(t *testing.T) {
				f = newScrapedFleet(t, min(step, 4*time.Minute)) // Prometheus ignores older samples
				f.history.evaluationInterval = step
				f.isService = test.isService
				f.start("a")
				f.scrapeFor(20 * time.Minute)
				queries = append(queries, f.history.firedWithin(time.Hour, nil))

				test.retire(f)
				f.scrapeFor(test.end - margin)
				queries = append(queries, f.history.firedWithin(test.end, firing), f.history.firedWithin(2*step, firing))
				f.scrapeFor(3 * margin)
				queries = append(queries, f.history.firedWithin(margin, afterward))
			})
			f.history.evaluate(t, promtool, shippedRules(t), queries...)
		})
	}
}
