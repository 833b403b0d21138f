package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/doctor"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// proxiedHost leads to the loopback interface. Go never sends localhost or 127.0.0.1 to a proxy.
const proxiedHost = "0.0.0.0"

const proxyPassword = "4711s3cret"

// closedAddress is an address at which nothing listens.
const closedAddress = proxiedHost + ":1"

// proxied returns an address that leads to the same server, but to which HTTPS_PROXY applies.
func proxied(address string) string { return strings.Replace(address, "127.0.0.1", proxiedHost, 1) }

func kubernetesURL(t *testing.T, config string) string {
	t.Helper()
	return "kubernetes://default?kubeconfig=" + url.QueryEscape(write(t, t.TempDir(), "config", config, 0o600))
}

func serveProxy(t *testing.T, handler http.HandlerFunc) (address string) {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func refuseTunnel(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }

// openTunnel serves a CONNECT request.
func openTunnel(w http.ResponseWriter, r *http.Request) {
	server, err := net.Dial("tcp", r.Host)
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer server.Close()
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	go func() { _, _ = io.Copy(client, server) }()
	_, _ = io.Copy(server, buffered)
}

func proxyVariable(name, address string) string {
	return fmt.Sprintf("%s=http://alice:%s@%s", name, proxyPassword, address)
}

// diagnoseWith runs the doctor in a new process, because Go reads the proxy variables only once.
func diagnoseWith(t *testing.T, store string, env ...string) (diagnosis doctor.Diagnosis, printed string) {
	t.Helper()
	p := start(t, append([]string{"NO_PROXY=", "no_proxy="}, env...), "doctor", "--store", store, "--key", "nightly", "-o", "json")
	p.status()
	printed = p.stdout.String() + p.stderr.String()
	if strings.Contains(printed, proxyPassword) {
		t.Errorf("the doctor printed the proxy's password:\n%s", printed)
	}
	return decode[doctor.Diagnosis](t, p.stdout.String(), json.Unmarshal), printed
}

func TestDoctorNamesTheProxyBeforeAnUnreachableStore(t *testing.T) {
	t.Parallel()
	config := fmt.Sprintf(kubeconfig, closedAddress, "token")
	refusing := serveProxy(t, refuseTunnel)
	silent := docexample.SilentAddress(t)
	const stopped = "127.0.0.1:1"
	for name, test := range map[string]struct{ store, variable, proxy string }{
		"etcd":                          {store: "etcd://" + closedAddress, proxy: refusing},
		"etcd with TLS":                 {store: "etcds://" + closedAddress, proxy: refusing},
		"etcd with a login":             {store: "etcd://app:word@" + closedAddress, proxy: refusing},
		"etcd's login, a silent proxy":  {store: "etcd://app:word@" + closedAddress, proxy: silent},
		"etcd, a stopped proxy":         {store: "etcd://" + closedAddress, proxy: stopped},
		"etcd, a variable in lowercase": {store: "etcd://" + closedAddress, proxy: refusing, variable: "https_proxy"},
		"Kubernetes":                    {store: kubernetesURL(t, config), proxy: refusing},
		"Kubernetes, a silent proxy":    {store: kubernetesURL(t, config), proxy: silent},
		"Kubernetes, a stopped proxy":   {store: kubernetesURL(t, config), proxy: stopped},
		"Kubernetes without TLS":        {store: kubernetesURL(t, strings.Replace(config, "https:", "http:", 1)), proxy: refusing, variable: "HTTP_PROXY"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			diagnosis, _ := diagnoseWith(t, test.store, proxyVariable(cmp.Or(test.variable, "HTTPS_PROXY"), test.proxy))
			expectIn(t, diagnosis.Answer.Do, test.proxy, "NO_PROXY")
			expectIn(t, diagnosis.Checks[0].Remedy, test.proxy, "NO_PROXY")
			if strings.Contains(diagnosis.Answer.Do, "start the store") {
				t.Errorf("got the advice %q, want none on starting the store", diagnosis.Answer.Do)
			}
		})
	}
}

// An unescaped slash ends the host early, so Go takes the start of this login for the proxy's address.
func TestDoctorHidesAProxyLoginThatLooksLikeAnAddress(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	login := serveProxy(t, refuseTunnel)
	_, printed := diagnoseWith(t, "etcd://"+closedAddress, "HTTPS_PROXY=http://"+login+"/"+proxyPassword+"@127.0.0.1:1")
	if !strings.Contains(printed, "NO_PROXY") || strings.Contains(printed, login) {
		t.Errorf("got\n%s\nwant advice on NO_PROXY, without the login %s", printed, login)
	}
}

// The certificate has come through the proxy, which may or may not have replaced it.
func TestDoctorKeepsItsAdviceOnACertificateFirstBehindAProxy(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	config := fmt.Sprintf(kubeconfig, proxied(server.Listener.Addr().String()), "token")
	store := kubernetesURL(t, strings.Replace(config, "insecure-skip-tls-verify: true", "tls-server-name: example.com", 1))
	proxy := serveProxy(t, openTunnel)
	var usual, got string
	good := servertest.RepeatIfStalled(3, func() bool {
		direct, _ := diagnoseWith(t, store)
		diverted, _ := diagnoseWith(t, store, proxyVariable("HTTPS_PROXY", proxy))
		usual = direct.Answer.Do
		got = diverted.Answer.Do
		return usual != "" && strings.HasPrefix(got, usual) && strings.Contains(got, proxy+" intercepts TLS")
	})
	if !good {
		t.Errorf("got the advice %q, want %q followed by a mention of the proxy", got, usual)
	}
}

func TestDoctorIgnoresAProxyThatDoesNotApply(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	config := fmt.Sprintf(kubeconfig, closedAddress, "token")
	const plugin = "exec: {apiVersion: client.authentication.k8s.io/v1, command: no-such-plugin, interactiveMode: Never}"
	withPlugin := strings.Replace(config, "token: token", plugin, 1)
	ownProxy := strings.Replace(config, "server:", `proxy-url: "http://127.0.0.1:1", server:`, 1)
	for name, test := range map[string]struct{ store, variable, exempt string }{
		"etcd in NO_PROXY":            {store: "etcd://" + closedAddress, exempt: proxiedHost},
		"etcd on localhost":           {store: "etcd://127.0.0.1:1"},
		"etcd and HTTP_PROXY":         {store: "etcd://" + closedAddress, variable: "HTTP_PROXY"},
		"Kubernetes in NO_PROXY":      {store: kubernetesURL(t, config), exempt: proxiedHost + "/8"},
		"Kubernetes and HTTP_PROXY":   {store: kubernetesURL(t, config), variable: "HTTP_PROXY"},
		"a kubeconfig with proxy-url": {store: kubernetesURL(t, ownProxy)},
		"a missing credential plugin": {store: kubernetesURL(t, withPlugin)},
		"PostgreSQL":                  {store: "postgres://app@" + closedAddress + "/app"},
		"Redis":                       {store: "redis://" + closedAddress},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy := serveProxy(t, func(_ http.ResponseWriter, r *http.Request) {
				t.Errorf("the proxy got %s %s, want no request", r.Method, r.Host)
			})
			diagnosis, printed := diagnoseWith(t, test.store, proxyVariable(cmp.Or(test.variable, "HTTPS_PROXY"), proxy), "NO_PROXY="+test.exempt)
			if diagnosis.Status != doctor.Fail || strings.Contains(printed, "_PROXY") {
				t.Errorf("got\n%s\nwant a failure, without a mention of the proxy", printed)
			}
		})
	}
}

func TestDoctorIgnoresAProxyThatWorks(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	// failingAPIServer responds to every request with an error of its own.
	failingAPIServer := func(code int) func(*testing.T) string {
		return func(t *testing.T) string {
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(code)
				_, _ = fmt.Fprintf(w, `{"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": %d, "message": "no"}`, code)
			}))
			t.Cleanup(server.Close)
			return kubernetesURL(t, fmt.Sprintf(kubeconfig, proxied(server.Listener.Addr().String()), "token"))
		}
	}
	for name, test := range map[string]struct {
		start func(*testing.T) (url string)
		want  doctor.Status
	}{
		"a healthy etcd": {want: doctor.OK, start: func(t *testing.T) string {
			return "etcd://" + proxied(servertest.StartEtcd(t, 1).Members[0].Addr())
		}},
		"etcd without a quorum": {want: doctor.Fail, start: func(t *testing.T) string {
			members := servertest.StartEtcd(t, 2).Members
			members[1].Kill()
			return "etcd://" + proxied(members[0].Addr())
		}},
		"a healthy API server": {want: doctor.OK, start: func(t *testing.T) string {
			return kubernetesURL(t, fmt.Sprintf(kubeconfig, proxied(servertest.StartKubernetes(t).Addr()), servertest.Admin))
		}},
		"a rejected token":     {want: doctor.Fail, start: failingAPIServer(http.StatusUnauthorized)},
		"a missing permission": {want: doctor.Fail, start: failingAPIServer(http.StatusForbidden)},
		"a failing API server": {want: doctor.Fail, start: failingAPIServer(http.StatusInternalServerError)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := test.start(t)
			var used atomic.Bool
			proxy := serveProxy(t, func(w http.ResponseWriter, r *http.Request) {
				used.Store(true)
				openTunnel(w, r)
			})
			var printed string
			var good bool
			retryIfStalled(func() bool {
				var diagnosis doctor.Diagnosis
				diagnosis, printed = diagnoseWith(t, store, proxyVariable("HTTPS_PROXY", proxy))
				good = diagnosis.Status == test.want && !strings.Contains(printed, "_PROXY")
				return good
			})
			if !good || !used.Load() {
				t.Errorf("got\n%s\nwant %s through the proxy (used: %t), without a mention of it", printed, test.want, used.Load())
			}
		})
	}
}
