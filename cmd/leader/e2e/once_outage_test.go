//go:build linux || darwin

package e2e

import (
	"flag"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

var withOutages = flag.Bool("outages", false, "also run jobs through outages of each store, which takes minutes")

// Three machines start a job during one outage, and the job finishes during another, which outlasts
// the lease. The job must run exactly once.
func TestJobRunsOnceThroughOutages(t *testing.T) {
	testenv.SkipIfShort(t)
	if !*withOutages {
		t.Skip("slow test: run it with -args -outages")
	}
	t.Parallel()
	type proxy = servertest.Proxy
	for store, startServer := range besideStores {
		if store == "filestore" {
			continue // it has no network connection that could fail
		}
		for name, outage := range map[string]struct{ start, end func(*proxy) }{
			"refused":          {(*proxy).Cut, (*proxy).Restore},
			"dropped":          {(*proxy).BlackHole, (*proxy).Restore},
			"dead connections": {(*proxy).BlackHole, func(p *proxy) { p.SilenceOpen(); p.Restore() }},
		} {
			t.Run(store+", "+name, func(t *testing.T) {
				t.Parallel()
				address, err := url.Parse(startServer(t, os.Args[0]))
				must.Succeed(t, err)
				network := servertest.NewProxy(t, address.Host)
				address.Host = network.Addr()
				runs, logs := 0, ""
				retryIfStalled(func() bool { // a stall can outlast the lease or the runner's head start
					runs, logs = runThroughOutages(t, address.String(), func() { outage.start(network) }, func() { outage.end(network) })
					return runs == 1
				})
				if runs != 1 {
					t.Errorf("got %d runs, want 1:\n%s", runs, logs)
				}
			})
		}
	}
}

// runThroughOutages returns how often the job finished, and the logs of all machines.
func runThroughOutages(t *testing.T, store string, startOutage, endOutage func()) (runs int, logs string) {
	dir := t.TempDir()
	const script = `cd "$0"; echo >started; for _ in $(seq 900); do [ -e end ] && break; sleep 0.2; done; echo finished >>runs`
	key := "job-" + time.Now().Format("150405")
	startOutage()
	machines := make([]*process, 0, 3)
	for range cap(machines) {
		machine := startWithoutInput(t, store, "once", "--key", key, "--schedule", "@yearly", "--", "sh", "-c", script, dir)
		machines = append(machines, machine)
		time.Sleep(1300 * time.Millisecond)
	}
	endOutage()
	await(t, "the start of the job", func() bool { return contentOf(dir+"/started") != "" })
	await(t, "the other machines to wait", func() bool {
		waiting := 0
		for _, m := range machines {
			if strings.Contains(m.stderr.String(), "following") {
				waiting++
			}
		}
		return waiting >= 2
	})
	time.Sleep(4 * time.Second) // for a renewal
	startOutage()
	time.Sleep(3 * time.Second) // the next renewal hangs, but the lease is still valid
	write(t, dir, "end", "", 0o600)
	time.Sleep(17 * time.Second)
	endOutage()
	for _, m := range machines {
		m.expectStatus(0)
		logs += m.stderr.String() + "\n"
	}
	return strings.Count(contentOf(dir+"/runs"), "finished"), logs
}
