package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// Two namespaces that share one Redis stand in for two clusters.
func TestCronJob(t *testing.T) {
	t.Parallel()
	due := time.Now().Truncate(24 * time.Hour).Add(2 * time.Hour) // 02:00 UTC, as in the manifest
	if wait := time.Until(due); wait < 3*time.Minute {
		time.Sleep(wait) // otherwise a second period would start during the test
	}
	first := app{namespace: newNamespace(t), name: "invoices"}
	second := app{namespace: newNamespace(t), name: "invoices"}
	second.useRedis(t, first.startRedis(t))
	start := func(a app, job string) {
		a.apply(t, manifest(t, "cronjob.yaml"))
		a.kubectl(t, "create", "job", job, "--from=cronjob/invoices")
	}
	work := func() timeline {
		logs := readLogs(t, string(first.namespace), "cat") + readLogs(t, string(second.namespace), "cat")
		return parseTimelines(logs)["invoices"]
	}

	start(first, "first")
	evicted := first.awaitWorker(t)
	start(second, "second")
	second.awaitField(t, "job/second", ".status.ready", "1")

	// An eviction interrupts the run, so the waiting pod or the evicted pod's replacement repeats it.
	eviction := fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, evicted.pod)
	path := fmt.Sprintf("/api/v1/namespaces/%s/pods/%s/eviction", first.namespace, evicted.pod)
	if _, err := kubectl(eviction, "create", "--raw", path, "--filename=-"); err != nil {
		t.Fatal(err)
	}
	var successor step
	eventually(t, func() error {
		steps := work()
		successor = steps[len(steps)-1]
		if successor.pod == evicted.pod {
			return fmt.Errorf("no pod has taken over from %s", evicted.pod)
		}
		return nil
	})
	if strings.HasPrefix(successor.pod, "first") {
		first.inject(t, successor.pod, "exit")
	} else {
		second.inject(t, successor.pod, "exit")
	}

	// Both Jobs succeed. So does a later one in the same period, without running the command.
	first.awaitField(t, "job/first", ".status.succeeded", "1")
	second.awaitField(t, "job/second", ".status.succeeded", "1")
	start(second, "later")
	second.awaitField(t, "job/later", ".status.succeeded", "1")

	steps := work()
	if err := steps.checkExclusive(); err != nil {
		t.Error(err)
	}
	if runs := steps.shifts(); !slices.EqualFunc(runs, []step{evicted, successor}, func(run shift, s step) bool { return run.pod == s.pod }) {
		t.Errorf("the runs were %v, want one by %s and one by %s", runs, evicted.pod, successor.pod)
	}
	results.add(fmt.Sprintf("| cronjob.yaml | pod evicted | %.1f s |", steps.longestGap().Seconds()))
}
