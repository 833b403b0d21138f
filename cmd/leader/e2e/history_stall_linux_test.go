package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

const (
	stallTTL    = 4 * time.Second
	stallLength = 4 * stallTTL
)

// freezable is a store's server.
type freezable interface {
	Addr() string
	Pause()
	Resume()
}

// freezableStores returns a function that starts each store's server.
func freezableStores() map[string]func(t *testing.T) (server freezable, url string) {
	return map[string]func(t *testing.T) (freezable, string){
		"Redis": func(t *testing.T) (freezable, string) {
			server := redistest.Start(t)
			return server, server.URL()
		},
		"PostgreSQL": func(t *testing.T) (freezable, string) {
			server := postgrestest.Start(t)
			createTables(t, server.URL(), call("schema").stdout)
			return server, server.URL()
		},
		"MariaDB": func(t *testing.T) (freezable, string) {
			server := mysqltest.Start(t)
			return server, createMySQLTables(t, server.Addr(), call("schema", "--mysql", "--grant", "worker@127.0.0.1").stdout)
		},
		"etcd": func(t *testing.T) (freezable, string) {
			needs(t)
			server := servertest.StartEtcd(t, 1).Members[0]
			return server, "etcd://" + server.Addr()
		},
	}
}

// outages start a fault, and return the function that ends it. The store executes no request late
// after refused connections, so they show what the reports should say after the other two faults.
var outages = map[string]func(freezable, *servertest.Proxy) (end func()){
	"frozen server": func(server freezable, _ *servertest.Proxy) func() {
		server.Pause()
		return server.Resume
	},
	"stalled network": func(_ freezable, proxy *servertest.Proxy) func() {
		proxy.BlackHole()
		return proxy.Restore
	},
	"refused connections": func(_ freezable, proxy *servertest.Proxy) func() {
		proxy.Cut()
		return proxy.Restore
	},
}

func TestF06HistoryShowsTheGapOfAnOutage(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for store, startServer := range freezableStores() {
		for fault, startOutage := range outages {
			t.Run(store+", "+fault, func(t *testing.T) {
				t.Parallel()
				// As "leader help history" says, a stall of etcd can be missing from the gap.
				mayHideStall := store == "etcd" && fault != "refused connections"
				var mistakes []string
				retryIfStalled(func() bool {
					server, url := startServer(t)
					mistakes = playOutage(t, server, url, startOutage, mayHideStall)
					return len(mistakes) == 0
				})
				for _, mistake := range mistakes {
					t.Error(mistake)
				}
			})
		}
	}
}

// playOutage runs an election of each kind through an outage, and returns what the reports get wrong.
func playOutage(
	t *testing.T, server freezable, url string, startOutage func(freezable, *servertest.Proxy) func(), mayHideStall bool,
) (mistakes []string) {
	proxy := servertest.NewProxy(t, server.Addr())
	defer proxy.Close()
	proxied := strings.Replace(url, server.Addr(), proxy.Addr(), 1)
	kinds := map[string]joinFunc{"run": joinWithRun, "start": joinWithStart, "job": joinWithJob}
	leaders := []string{"stays", "stops-early", "stops-late"}
	elections := make([]*timedElection, 0, len(kinds)*len(leaders))
	for kind, join := range kinds {
		for _, leader := range leaders {
			e := &timedElection{t: t, url: proxied, key: kind + "-" + leader, dir: t.TempDir(), join: join}
			defer e.stopAll()
			e.add("first")
			elections = append(elections, e)
		}
	}
	for _, e := range elections {
		await(t, "the work of "+e.key, func() bool { return len(e.spans()) > 0 })
		e.add("second")
	}
	stopLeaders := func(suffix string) {
		for _, e := range elections {
			if strings.HasSuffix(e.key, suffix) {
				e.stops[0]()
			}
		}
	}
	time.Sleep(stallTTL / 2) // so that the leaders have renewed their leases

	endOutage := startOutage(server, proxy)
	stopLeaders("stops-early") // usually before the next renewal is sent
	time.Sleep(stallTTL / 2)
	stopLeaders("stops-late")
	time.Sleep(stallLength - stallTTL/2)
	ended := time.Now()
	endOutage()

	for _, e := range elections {
		mistakes = append(mistakes, e.check(url, ended, mayHideStall)...)
	}
	return mistakes
}

// check waits until the work has resumed after the outage, and returns what the reports get wrong.
func (e *timedElection) check(url string, outageEnded time.Time, mayHideStall bool) (mistakes []string) {
	var spans []witnessRecord
	next := -1
	await(e.t, "the work of "+e.key+" to resume", func() bool {
		spans = e.spans()
		next = slices.IndexFunc(spans, func(s witnessRecord) bool { return s.first.After(outageEnded) })
		return next > 0
	})
	stopped, resumed := spans[next-1].last, spans[next].first

	status := callOn(url, "status", "--key", e.key, "-o", "json")
	queried := callOn(url, "history", "--key", e.key, "-o", "json")
	if queried.status != 0 || status.stdout == "" {
		return []string{fmt.Sprintf("%s: the queries failed: %s%s", e.key, status.stderr, queried.stderr)}
	}
	history := decode[report.History](e.t, queried.stdout, json.Unmarshal)
	condition := decode[report.Status](e.t, status.stdout, json.Unmarshal).Condition
	idle := resumed.Sub(stopped)
	shown, isKnown := gapBetween(history, stopped, resumed)
	e.t.Logf("%s: no work for %.1fs; the history shows %.1fs (known: %v) in %d terms; %s, status %d",
		e.key, idle.Seconds(), shown.Seconds(), isKnown, len(history.Terms), condition.Name, status.status)

	const slack = time.Second // for the time from the grant until the work runs
	isTooShort := !mayHideStall && shown < idle-stallTTL-slack
	if isKnown && (isTooShort || shown > idle+slack) {
		table := callOn(url, "history", "--key", e.key).stdout
		mistakes = append(mistakes, fmt.Sprintf("%s: got a gap of %v, want %v or up to one lease less:\n%s", e.key, shown, idle, table))
	}
	isHealthy := status.status == 0 && condition.Name == report.Healthy
	if !isHealthy && !hasSecondFailure(history) {
		mistakes = append(mistakes, fmt.Sprintf("%s: got the condition %q and status %d, want healthy and 0", e.key, condition, status.status))
	}
	return mistakes
}

// gapBetween returns for how long the history shows no leader between the end of the work and its next
// start, and reports whether it knows that. A term in between never started its work, so up to one
// lease of it counts too.
func gapBetween(history report.History, stopped, resumed time.Time) (total time.Duration, isKnown bool) {
	hasWorked := true // true for the newest term in the interval
	for _, term := range history.Terms {
		if term.Began == nil || term.Began.Before(stopped) || term.Began.After(resumed) {
			continue
		}
		if term.Vacancy == nil {
			return total, false
		}
		total += report.FromSeconds(*term.Vacancy)
		if !hasWorked && term.Duration != nil {
			total += min(report.FromSeconds(*term.Duration), stallTTL)
		}
		hasWorked = false
	}
	return total, !hasWorked
}

// hasSecondFailure reports whether a term has failed in addition to the one that the outage ended. A busy
// machine can cause that, and the election is then rightly not reported as healthy.
func hasSecondFailure(history report.History) bool {
	failures := 0
	for _, term := range history.Terms {
		isSlow := term.Duration != nil && *term.Duration >= 0.25
		if term.Reason == contract.ReasonExpired || (term.Reason == contract.ReasonUnused && isSlow) {
			failures++
		}
	}
	return failures > 1
}
