package clustertest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// maxGap is the longest time without a worker that a drill tolerates. It is far above what a
// failover takes, so that a busy machine cannot exceed it.
const maxGap = 90 * time.Second

// An app is a Deployment or StatefulSet from a manifest, running in a namespace.
type app struct {
	namespace
	manifest  string   // its name in the results
	kind      string   // "deployment" or "statefulset"
	name      string   // of the workload, and of its election
	elections []string // those that must have a worker, if not just name
}

// timelines returns everything that the work has logged so far.
func (a app) timelines(t *testing.T) map[string]timeline {
	t.Helper()
	return parseTimelines(readLogs(t, string(a.namespace), "cat"))
}

func (a app) allElections() []string {
	if a.elections == nil {
		return []string{a.name}
	}
	return a.elections
}

// awaitWork waits until each election logs a new step that satisfies ok, and returns the last one.
func (a app) awaitWork(t *testing.T, what string, ok func(step) bool) (latest step) {
	t.Helper()
	start := time.Now()
	eventually(t, func() error {
		recent := parseTimelines(readLogs(t, string(a.namespace), "tail -q -n 200"))
		for _, election := range a.allElections() {
			steps := recent[election]
			if len(steps) == 0 {
				return fmt.Errorf("%s has no worker, want %s", election, what)
			}
			latest = steps[len(steps)-1]
			if latest.at.Before(start) || !ok(latest) {
				return fmt.Errorf("%s was last worked on by %s in term %s, %v ago; want %s",
					election, latest.pod, latest.term, time.Since(latest.at).Round(time.Second), what)
			}
		}
		return nil
	})
	return latest
}

func (a app) awaitWorker(t *testing.T) step {
	t.Helper()
	return a.awaitWork(t, "any worker", func(step) bool { return true })
}

func (a app) awaitNewTerm(t *testing.T, old step) {
	t.Helper()
	a.awaitWork(t, "a new term", func(s step) bool { return s.term != old.term })
}

func (a app) awaitOtherPod(t *testing.T, old step) {
	t.Helper()
	a.awaitWork(t, "another pod", func(s step) bool { return s.pod != old.pod })
}

// settle waits until the app is healthy, and returns the leader's latest step.
func (a app) settle(t *testing.T) (leader step) {
	t.Helper()
	a.settlePods(t)
	return a.awaitWorker(t)
}

// settlePods waits until the two current replicas are ready and no other pod is left.
func (a app) settlePods(t *testing.T) {
	t.Helper()
	a.kubectl(t, "rollout", "status", a.kind+"/"+a.name)
	eventually(t, func() error {
		ready, err := a.try("get", "pods", "--selector", "app.kubernetes.io/name="+a.name, "--output",
			`jsonpath={range .items[*]}{.status.conditions[?(@.type=="Ready")].status}{.metadata.deletionTimestamp} {end}`)
		if err == nil && strings.TrimSpace(ready) != "True True" {
			return fmt.Errorf("the pods' readiness and deletion times are %q, want two ready pods", ready)
		}
		return err
	})
}

// drill runs one fault as a subtest. It fails if two pods ever worked at once or the work does not
// resume, and it records the longest time without a worker. A failure ends the parent test too,
// because the next drill would start from an unknown state.
func (a app) drill(t *testing.T, name string, fault func(t *testing.T, leader step)) {
	t.Helper()
	passed := t.Run(name, func(t *testing.T) {
		leader := a.settle(t)
		fault(t, leader)
		a.settle(t)

		var gap time.Duration
		timelines := a.timelines(t)
		for _, election := range a.allElections() {
			if err := timelines[election].checkExclusive(); err != nil {
				t.Errorf("%s: %v", election, err)
			}
			gap = max(gap, timelines[election].since(leader.at).longestGap())
		}
		if gap > maxGap {
			t.Errorf("there was no worker for %v, want at most %v", gap, maxGap)
		}
		results.add(fmt.Sprintf("| %s | %s | %.1f s |", a.manifest, name, gap.Seconds()))
	})
	if !passed {
		t.FailNow()
	}
}

// checkStatus checks that "leader status", without flags, shows the pod's own election.
func (a app) checkStatus(t *testing.T, container, program string) {
	t.Helper()
	a.settle(t)
	eventually(t, func() error {
		worker := a.awaitWorker(t)
		out, err := a.try("exec", a.kind+"/"+a.name, "--container", container, "--", program, "status", "--output=json")
		if err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		var status struct {
			Election string
			Leader   struct{ ID string }
		}
		if err := json.Unmarshal([]byte(out), &status); err != nil {
			return err
		}
		if status.Election != a.name || status.Leader.ID != worker.pod {
			return fmt.Errorf("leader status shows %+v, want election %s led by %s", status, a.name, worker.pod)
		}
		return nil
	})
}

// results collects the rows of the table in README.md.
var results table

type table struct {
	mu   sync.Mutex
	rows []string
}

func (tb *table) add(row string) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	tb.rows = append(tb.rows, row)
}

func (tb *table) print() {
	slices.Sort(tb.rows)
	fmt.Printf("\n| manifest | drill | longest time without a worker |\n|---|---|---|\n%s\n", strings.Join(tb.rows, "\n"))
}
