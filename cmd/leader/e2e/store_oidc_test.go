//go:build unix

package e2e

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// The provider has spent the old refresh token, so the login is lost unless the new one is saved.
func TestSlowRefreshOutlivesItsCommand(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	t.Run("status and doctor", func(t *testing.T) {
		withSlowRefresh(t, func(env []string) {
			status := start(t, env, "status")
			doctor := start(t, env, "doctor")
			status.expect(exit.Failed, "", "the identity provider has not refreshed the token")
			doctor.expectStatus(1)
			expectIn(t, doctor.stdout.String(), "the login did not finish")
		})
	})
	t.Run("an inherited lock", func(t *testing.T) {
		withSlowRefresh(t, func(env []string) {
			path := write(t, t.TempDir(), "lock", "", 0o600)
			lock := func() (*os.File, error) {
				file, err := os.Open(path)
				must.Succeed(t, err)
				t.Cleanup(func() { _ = file.Close() })
				return file, syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
			}
			held, err := lock()
			must.Succeed(t, err)
			cmd := exec.Command(os.Args[0], "status")
			cmd.Env = append(os.Environ(), env...)
			cmd.ExtraFiles = []*os.File{held}
			status := startCommand(t, cmd)
			must.Succeed(t, held.Close())
			status.expectStatus(exit.Failed)
			_, err = lock()
			must.Succeed(t, err)
		})
	})
	t.Run("once", func(t *testing.T) {
		withSlowRefresh(t, func(env []string) {
			start(t, env, "once", "--per", "1h", "--no-wait", "--ttl", "5s", "--", "true").expectStatus(exit.TimedOut)
		})
	})
}

// withSlowRefresh calls run with the environment of a login whose refresh ends only afterward, and
// checks that the new refresh token is saved.
func withSlowRefresh(t *testing.T, run func(env []string)) {
	t.Parallel()
	proceed := make(chan struct{})
	release := sync.OnceFunc(func() { close(proceed) })
	provider := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path != "/token" {
			_, _ = fmt.Fprintf(w, `{"token_endpoint": "https://%s/token"}`, r.Host)
			return
		}
		<-proceed
		_, _ = fmt.Fprint(w, `{"access_token": "unused", "id_token": "unused", "refresh_token": "second"}`)
	}))
	defer provider.Close()
	defer release()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw})
	kubeconfig := writeConfig(t, fmt.Sprintf(`
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: '%s'}}]
users:
- name: test
  user:
    auth-provider:
      name: oidc
      config: {client-id: kubectl, idp-issuer-url: '%[1]s', idp-certificate-authority: '%s', refresh-token: first}
`, provider.URL, write(t, t.TempDir(), "ca.pem", string(ca), 0o600)))

	run([]string{"KUBECONFIG=" + kubeconfig, "LEADER_STORE=kubernetes://"})
	release()
	await(t, "the new refresh token to be saved", func() bool { return strings.Contains(contentOf(kubeconfig), "second") })
}
