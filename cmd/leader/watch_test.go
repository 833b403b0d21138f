//go:build linux || darwin

package main

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/redistest"
)

func TestWatchTellsChangesAsLines(t *testing.T) {
	t.Parallel()
	server := settledRedis(t)
	watch := startOn(t, server.URL(), "watch")
	watch.awaitOutput("nobody leads")
	inJSON := startOn(t, server.URL(), "watch", "--output", "json")
	inJSON.awaitOutput(`"state":"vacant"`)
	inYAML := startOn(t, server.URL(), "watch", "--output", "yaml")
	inYAML.awaitOutput("state: vacant")

	first := run(t, server.URL(), append([]string{"--ttl", "1m", "--id", "first"}, reader...)...)
	watch.awaitOutput("first leads")
	inJSON.awaitOutput(`"id":"first"`)
	inYAML.awaitOutput("id: first")
	run(t, server.URL(), append([]string{"--ttl", "1m", "--id", "second"}, reader...)...).awaitFollowing()
	first.signal(syscall.SIGTERM)
	watch.awaitOutput("first does not lead any more (stopped)")
	watch.awaitOutput("second leads")
	inJSON.awaitOutput(`"id":"second"`)
	inYAML.awaitOutput("id: second")

	for _, each := range []*instance{watch, inJSON, inYAML} {
		each.signal(syscall.SIGINT)
		each.expectStatus(0)
	}
	if text := watch.stdout.String(); strings.Contains(text, "\x1b") {
		t.Errorf("there is colour in what is no terminal: %q", text)
	}
	for line := range strings.Lines(inJSON.stdout.String()) {
		decode[status](t, line, json.Unmarshal)
	}
	documents := strings.Split(inYAML.stdout.String(), "---\n")
	if len(documents) < 4 || documents[0] != "" {
		t.Fatalf("documents are not separated: %q", documents)
	}
	for _, document := range documents[1:] {
		decode[status](t, document, func(text []byte, value any) error { return yaml.Unmarshal(text, value) })
	}
}

// After an answer, watch goes on, and tells a refusal from silence, in a line. Other commands end, and say what silence
// may come of: nobody knows what a deadline is.
func TestWatchGoesOnThroughAnOutageAndOthersEnd(t *testing.T) {
	t.Parallel()
	server := redistest.StartMini(t)
	link := redistest.NewProxy(t, server.Addr())
	watch := startOn(t, "redis://"+link.Addr(), "watch")
	watch.awaitOutput("nobody")
	server.SetError("NOAUTH Authentication required.")
	if got := callOn(server.URL(), "watch"); got.status != statusFailed || !strings.HasPrefix(got.stderr, "leader: Redis asks for a password") {
		t.Errorf("a refusal at first contact: %+v", got)
	}
	watch.awaitOutput("the store refuses: Redis asks for a password")
	server.SetError("")
	watch.awaitOutput("the store answers again")
	link.BlackHole()
	watch.awaitOutput("the store does not answer")
	var asking sync.WaitGroup
	for _, command := range []string{"status", "history", "list", "resume", "step-down --timeout 1s", "pause --timeout 1s"} {
		asking.Go(func() {
			got := callOn("redis://"+link.Addr(), strings.Fields(command)...)
			if got.status != statusFailed || !strings.Contains(got.stderr, "no answer from the store ") || !strings.Contains(got.stderr, "firewall") {
				t.Errorf("leader %s: %+v", command, got)
			}
		})
	}
	asking.Wait()
	if text := watch.stdout.String(); strings.Contains(text, "\ufffd") || !strings.Contains(text, "Authentication required.)\n") {
		t.Errorf("a refusal is not told in a line:\n%s", text)
	}
}

// A terminal shows what was known before an outage, and from when that is.
func TestLiveViewThroughAnOutage(t *testing.T) {
	at := time.Now()
	left := 5.0
	stood := status{Election: "nightly", State: "led", TTL: 10, Remaining: &left, At: at, Leader: &leader{ID: "first", Host: "host", Term: 7}}
	text := strings.Join(liveView(sight{status: stood, err: errors.New("no route to host"), at: at.Add(3 * time.Second)}, []string{"first leads"}), "\n")
	expectIn(t, text, "no route to host", "3.0s ago", "first", "lease ends", "first leads")
}

// Redis has candidates by when they were heard of, which would have them change places.
func TestCandidatesKeepTheirPlaces(t *testing.T) {
	s := statusOf("nightly", contract.Inspection{Present: []contract.Presence{{ID: "b"}, {ID: "c", Priority: 5}, {ID: "a"}, {ID: "d", Priority: -1}}})
	var names string
	for _, c := range s.Candidates {
		names += c.ID
	}
	if names != "cabd" {
		t.Errorf("%q, want the highest priority first, and names in their order", names)
	}
}

func TestWhatIsNewsToWhoWatches(t *testing.T) {
	t.Parallel()
	end := time.Now()
	lasts, over := []pastTerm{{Term: 7, ID: "first"}}, []pastTerm{{Term: 7, ID: "first", Ended: &end, Reason: "stopped"}}
	led := sight{status: status{State: "led", Leader: &leader{ID: "first", Term: 7}}, history: history{Terms: lasts}}
	vacant := sight{status: status{State: "vacant"}, history: history{Terms: lasts}}
	later := sight{status: vacant.status, history: history{Terms: over}}
	fine, late := sight{status: status{State: "vacant", Job: &lastRun{}}}, sight{status: status{State: "vacant", Job: &lastRun{Overdue: true}}}
	for name, test := range map[string]struct {
		last, now sight
		want      []string
	}{
		"a term ends, after the history was read": {led, vacant, []string{"nobody leads"}},
		"the history knows it, too":               {vacant, later, []string{"first does not lead any more (stopped)"}},
		"that was told":                           {later, later, nil},
		"a job is overdue":                        {fine, late, []string{"the next run is overdue"}},
		"it still is":                             {late, late, nil},
		"it ran":                                  {late, fine, nil},
	} {
		if news := newsSince(test.last, test.now, false); !slices.Equal(news, test.want) {
			t.Errorf("%s: it tells %q, want %q", name, news, test.want)
		}
	}
}
