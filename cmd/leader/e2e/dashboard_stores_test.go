//go:build unix

package e2e

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/testenv"
)

func TestDashboardOnEachStore(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	all := otherStores()
	all["Redis"] = func(t *testing.T) string { return redistest.Start(t).URL() }
	all["Sentinel"] = func(t *testing.T) string { return sentinelURL("redis+sentinel", "", redistest.StartSentinels(t, 0)) }
	all["Cluster"] = func(t *testing.T) string { return clusterURL("redis+cluster", "", redistest.StartCluster(t, 3, 0)) }
	for name, open := range all {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			administerThroughDashboard(t, open(t))
		})
	}
}

// administerThroughDashboard sends each kind of admin request, and waits for its effect in the event
// stream. A stall can end a term, delay a handover or time out a request, so it expects no
// particular leader, and repeats a request until it gets the expected result.
func administerThroughDashboard(t *testing.T, url string) {
	startInstance := func(id string) *process {
		return startRun(t, url, "--key", "nightly", "--id", id, "--ttl", "6s", "--retry", "500ms", "--restart", "--", "sleep", "1000")
	}
	instances := []*process{startInstance("first"), startInstance("second")}
	await(t, "a leader", func() bool { return callOn(url, "status", "--key", "nightly").status == 0 })
	page := openPage(t, url, "nightly")
	page.await("a leader", func(v pageView) bool { return v.status.Leader != nil && v.isListed })

	page.send(`"do":"step-down"`, "stepped down, and |was asked to step down")
	page.await("the step-down in the history", func(v pageView) bool { return v.hasRequest("step-down") })

	page.send(`"do":"pause"`, "(is|already) paused")
	page.await("the pause", func(v pageView) bool { return v.status.State == "paused" && v.hasRequest("pause") })
	page.send(`"do":"pause","minutes":15`, `The earlier pause of nightly stays: by "alice", until it is resumed.`)
	page.send(`"do":"forget"`, "is paused by alice")
	if !strings.HasPrefix(url, "kubernetes:") { // which lists no candidates
		instances = append(instances, startInstance("third"))
		page.await("a new follower", func(v pageView) bool {
			return slices.ContainsFunc(v.status.Candidates, func(c report.Candidate) bool { return c.ID == "third" })
		})
	}

	page.send(`"do":"resume"`, "has resumed|was not paused")
	page.await("a leader after the resume", func(v pageView) bool { return v.status.Leader != nil && v.hasRequest("resume") })

	for _, instance := range instances {
		instance.signal(syscall.SIGTERM)
		instance.status()
	}
	page.send(`"do":"forget"`, "were removed|already been removed|no such election")
	page.await("the removal", func(v pageView) bool { return !v.isListed })
}

// dashboardPage is a client of leader dashboard that has one election open.
type dashboardPage struct {
	t                        *testing.T
	address, token, election string

	mu   sync.Mutex
	view pageView
}

// pageView is the state that the event stream has delivered.
type pageView struct {
	isListed bool
	status   report.Status
	history  report.History
}

func (v pageView) hasRequest(kind string) bool {
	for _, request := range v.history.AdminRequests {
		if request.Kind == kind && request.By == "alice" {
			return true
		}
	}
	return false
}

// openPage starts a dashboard, and follows its event stream until the test ends.
func openPage(t *testing.T, url, election string) *dashboardPage {
	t.Helper()
	server := startOn(t, url, "dashboard", "--listen", "127.0.0.1:0", "--allow-steering")
	server.awaitOutput("\n")
	p := &dashboardPage{t: t, election: election}
	p.address, p.token, _ = strings.Cut(strings.TrimPrefix(strings.TrimSpace(server.stdout.String()), "The dashboard is at "), "#token=")
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, p.address+"events?election="+election, nil)
	must.Succeed(t, err)
	response, err := http.DefaultClient.Do(request)
	must.Succeed(t, err)
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		defer response.Body.Close()
		p.read(response.Body)
	})
	return p
}

func (p *dashboardPage) read(stream io.Reader) {
	event := ""
	for lines := bufio.NewReader(stream); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			return
		}
		switch field, value, _ := strings.Cut(strings.TrimSpace(line), ": "); field {
		case "event":
			event = value
		case "data":
			if err := p.apply(event, []byte(value)); err != nil {
				p.t.Errorf("the event %s with %s: %v", event, value, err)
			}
		}
	}
}

func (p *dashboardPage) apply(event string, data []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch event {
	case "status":
		p.view.status = report.Status{}
		return json.Unmarshal(data, &p.view.status)
	case "history":
		p.view.history = report.History{}
		return json.Unmarshal(data, &p.view.history)
	case "rows":
		var list struct {
			Rows []struct{ Name string }
			Gone []string
		}
		err := json.Unmarshal(data, &list)
		if slices.Contains(list.Gone, p.election) {
			p.view.isListed = false
		}
		if slices.Contains(list.Rows, struct{ Name string }{p.election}) {
			p.view.isListed = true
		}
		return err
	default:
		return nil
	}
}

func (p *dashboardPage) await(what string, isShown func(pageView) bool) {
	p.t.Helper()
	await(p.t, what+" on the page", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return isShown(p.view)
	})
}

// send repeats an admin request by alice until the response matches the pattern want. The dashboard logs each
// response, and a failed test prints that log.
func (p *dashboardPage) send(fields, want string) {
	p.t.Helper()
	body := `{"election":"` + p.election + `","by":"alice",` + fields + `}`
	await(p.t, "the response "+want, func() bool {
		request, err := http.NewRequestWithContext(p.t.Context(), http.MethodPost, p.address+"steer", strings.NewReader(body))
		must.Succeed(p.t, err)
		request.Header.Set("Leader-Token", p.token)
		response, err := http.DefaultClient.Do(request)
		must.Succeed(p.t, err)
		defer response.Body.Close()
		answer, err := io.ReadAll(response.Body)
		must.Succeed(p.t, err)
		return regexp.MustCompile(want).Match(answer)
	})
}
