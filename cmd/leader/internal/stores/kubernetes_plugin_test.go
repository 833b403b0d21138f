//go:build unix

package stores

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

func TestRequestEndsWhileItsPluginContinues(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	dir := t.TempDir()
	// The plugin waits for the file proceed, but for at most a minute.
	plugin := `#!/bin/sh
i=0
until [ -e "$1/proceed" ]; do [ $((i += 1)) -lt 600 ] || exit; sleep 0.1; done
echo '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": "valid"}}'
`
	config := fmt.Sprintf(`
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: '%s', insecure-skip-tls-verify: true}}]
users:
- name: test
  user:
    exec: {apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, command: sh, args: ['%[2]s/plugin', '%[2]s']}
`, server.URL, dir)
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "plugin"), []byte(plugin), 0o600))
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "config"), []byte(config), 0o600))
	location := Location{URL: "kubernetes://default?kubeconfig=" + filepath.Join(dir, "config")}
	store, err := location.Open()
	must.Succeed(t, err)
	defer store.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err = store.Inspect(ctx, "nightly", 0)
	must.Be(t, err, context.DeadlineExceeded)

	must.Succeed(t, os.WriteFile(filepath.Join(dir, "proceed"), nil, 0o600))
	_, err = store.Inspect(t.Context(), "nightly", 0)
	must.Succeed(t, err)
}

// hangingTransport counts its requests, and returns from none until release is closed.
type hangingTransport struct {
	requests atomic.Int32
	release  chan struct{}
	connects bool // the requests get their credentials, and hang in the server
}

func (h *hangingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	h.requests.Add(1)
	if h.connects {
		httptrace.ContextClientTrace(request.Context()).GetConn("server")
	}
	<-h.release
	return nil, http.ErrHandlerTimeout
}

func TestRequestsDoNotPileUpBehindAPlugin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plugin := &hangingTransport{release: make(chan struct{})}
		defer close(plugin.release)
		transport := newCancelablePlugin(plugin)
		for _, err := range sendConcurrently(t, transport) {
			if got := Advice(err); !strings.Contains(got, "credential plugin") {
				t.Errorf("got the error %v with the advice %q, want advice on the plugin", err, got)
			}
		}
		if got := plugin.requests.Load(); got != 1 {
			t.Errorf("%d requests wait for the plugin, want 1", got)
		}
	})
}

func TestSlowResponseDoesNotBlockOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &hangingTransport{release: make(chan struct{}), connects: true}
		defer close(server.release)
		sent := len(sendConcurrently(t, newCancelablePlugin(server)))
		if got := int(server.requests.Load()); got != sent {
			t.Errorf("%d requests reached the server, want %d", got, sent)
		}
	})
}

// sendConcurrently returns the errors of several requests that time out.
func sendConcurrently(t *testing.T, transport http.RoundTripper) []error {
	errs := make([]error, 3)
	var requests sync.WaitGroup
	for i := range errs {
		requests.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, errs[i] = transport.RoundTrip(httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)) //nolint:bodyclose // there is no response
		})
	}
	requests.Wait()
	return errs
}
