package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// proxies lists the proxies that follow the leader with the configurations in deploy/proxy. around
// is a template that completes the configuration for the test.
var proxies = map[string]struct{ file, flag, around string }{
	"nginx": {"nginx.conf", "-c", `
daemon off; master_process off; error_log stderr; pid DIR/pid; events {}
http { access_log off; client_body_temp_path DIR/a; proxy_temp_path DIR/b; fastcgi_temp_path DIR/c; uwsgi_temp_path DIR/d; scgi_temp_path DIR/e;
%s}
`},
	"haproxy": {"haproxy.cfg", "-f", "%s"},
}

func TestNoRequestIsLostBetweenApplications(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for program := range proxies {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			needs(t, program)
			// During a stall, there may be no leader for longer than the proxy retries. Each attempt
			// gets a new election, because repeated crashes in one election delay the next leader.
			if !servertest.RepeatIfStalled(10, func() bool { return handOverBehindProxy(t, program) }) {
				t.Error("requests were lost, want none")
			}
		})
	}
}

// handOverBehindProxy sends requests through a proxy during each kind of handover, and reports
// whether none was lost.
func handOverBehindProxy(t *testing.T, program string) bool {
	proxy := proxies[program]
	config, err := os.ReadFile("../../../deploy/proxy/" + proxy.file)
	must.Succeed(t, err)
	p, url, dir := attended(t, "--ttl", "1h", "--grace", "1h"), servertest.FreeAddress(), t.TempDir()
	hosts := [2]string{servertest.FreeAddress(), servertest.FreeAddress()}
	application := func(i int) { p.application(i, "-listen", hosts[i]) }
	application(0)
	application(1)
	text := strings.NewReplacer("DIR", dir, "10.0.0.1:8080", hosts[0], "10.0.0.2:8080", hosts[1], "listen 80", "listen "+url, "bind :80", "bind "+url).
		Replace(fmt.Sprintf(proxy.around, config))
	startProgram(t, program, nil, proxy.flag, write(t, dir, proxy.file, text, 0o600))
	url = "http://" + url
	awaitStatus(t, url, http.StatusOK)

	term := int64(0)
	for _, handover := range []struct {
		name       string
		begin, end func(leader int)
	}{
		{"the leader steps down", func(int) { p.stepDown() }, func(int) {}},
		{"its sidecar is stopped", func(i int) { p.sidecars[i].signal(syscall.SIGTERM) }, func(i int) { p.sidecars[i].status(); p.sidecar(i) }},
		{"its application is killed", func(i int) { p.apps[i].signalAll(syscall.SIGKILL) }, application},
	} {
		leader, before := p.leader()
		handover.begin(leader)
		var lost []string
		await(t, "a response from the next leader", func() bool {
			response, err := http.Post(url, "text/plain", strings.NewReader("an order"))
			if err != nil {
				lost = append(lost, err.Error())
				return false
			}
			defer func() { _ = response.Body.Close() }()
			body, _ := io.ReadAll(response.Body)
			if response.StatusCode != http.StatusOK {
				lost = append(lost, response.Status)
				return false
			}
			last := term
			term, _ = strconv.ParseInt(string(body), 10, 64)
			if term < last {
				t.Errorf("%s: got a response from term %d after one from term %d, want terms in order", handover.name, term, last)
			}
			return term > before
		})
		handover.end(leader)
		t.Logf("%s: lost %q", handover.name, lost)
		// HAProxy does not repeat a request that the killed application had started to handle.
		wasInFlight := program == "haproxy" && len(lost) == 1 && !strings.HasPrefix(lost[0], "503")
		if len(lost) > 0 && !wasInFlight {
			return false
		}
	}
	return true
}
