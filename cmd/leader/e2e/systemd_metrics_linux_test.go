package e2e

import (
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

const metricsPage = "../../../docs/operations/metrics.md"

// startUnitWithMetrics runs the command line of leader@consumer with the manual's options, on the
// given address. deploy/reboottest does the same under systemd.
func startUnitWithMetrics(t *testing.T, store, address string) *process {
	t.Helper()
	options := strings.TrimPrefix(docexample.Block(t, metricsPage, "OPTIONS="), "OPTIONS=")
	options = strings.Replace(options, "10.0.0.1:4040", address, 1)
	line := regexp.MustCompile(`ExecStart=/usr/bin/leader (.*)`).FindStringSubmatch(contentOf("../../../deploy/systemd/leader@.service"))[1]
	line = strings.NewReplacer("%i", "consumer", "$OPTIONS", options, "$COMMAND", "cat").Replace(line)
	return start(t, []string{"LEADER_STORE=" + store, "LEADER_TTL=1m"}, strings.Fields(line)...)
}

// Only the addresses and the durations differ from the manual's.
func TestPrometheusNoticesADeadStandby(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	prometheus := servertest.Program(t, "prometheus", "apt-get install prometheus")
	store := redisWithoutQuarantine(t).URL()
	leaderAddress := servertest.FreeAddress()
	standbyAddress := servertest.FreeAddress()
	startUnitWithMetrics(t, store, leaderAddress).awaitLog("leading")
	standby := startUnitWithMetrics(t, store, standbyAddress)
	standby.awaitFollowing()

	dir := t.TempDir()
	adapt := strings.NewReplacer("10.0.0.1:4040", leaderAddress, "10.0.0.2:4040", standbyAddress, "15s", "1s", "5m", "1s").Replace
	write(t, dir, "rules.yaml", adapt(docexample.Block(t, metricsPage, "groups:\n  - name: instances")), 0o600)
	config := "global: {evaluation_interval: 1s}\nrule_files: [rules.yaml]\n" + adapt(docexample.Block(t, metricsPage, "scrape_configs:"))
	address := servertest.FreeAddress()
	startCommand(t, exec.Command(prometheus,
		"--config.file="+write(t, dir, "prometheus.yml", config, 0o600),
		"--storage.tsdb.path="+dir+"/data",
		"--web.listen-address="+address))
	awaitResult := func(query string) {
		t.Helper()
		client := http.Client{Timeout: testTimeout}
		await(t, "a result for "+query, func() bool {
			time.Sleep(100 * time.Millisecond)
			response, err := client.Get("http://" + address + "/api/v1/query?query=" + url.QueryEscape(query))
			if err != nil {
				return false
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return strings.Contains(string(body), `"value"`)
		})
	}
	awaitResult(`count(leaderelection_has_leader{election="consumer"} == 1) == 2 and on () absent(ALERTS)`)

	standby.signal(syscall.SIGKILL)

	awaitResult(`ALERTS{alertname="InstanceDown", alertstate="firing", instance="` + standbyAddress + `"} and on () count(ALERTS) == 1`)
}
