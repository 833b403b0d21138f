//go:build unix

package stores

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"example.com/leaderelection/internal/testkit/must"
)

// openPiped opens a store whose kubeconfig comes through a pipe, and has an expired ID token.
func openPiped(t *testing.T, server *httptest.Server) Store {
	t.Helper()
	path, location := writeOIDCKubeconfig(t, server, idToken(time.Now().Add(-time.Hour)), "first")
	content, err := os.ReadFile(path)
	must.Succeed(t, err)
	reader, writer, err := os.Pipe()
	must.Succeed(t, err)
	t.Cleanup(func() { _ = reader.Close() })
	go func() {
		_, _ = writer.Write(content)
		_ = writer.Close()
	}()
	location.URL = strings.Replace(location.URL, path, fmt.Sprint("/dev/fd/", reader.Fd()), 1)
	store, err := location.Open()
	must.Succeed(t, err)
	t.Cleanup(store.Close)
	return store
}

func TestPipedKubeconfigRefreshesItsToken(t *testing.T) {
	store := openPiped(t, startOIDCCluster(t, idToken(time.Now().Add(time.Hour))))
	_, err := store.Inspect(t.Context(), "nightly", 0)
	must.Succeed(t, err)
}

// Each ID token has already expired, so each request needs the refresh token of the one before.
func TestPipedKubeconfigKeepsTheLatestRefreshToken(t *testing.T) {
	store := openPiped(t, startOIDCCluster(t, idToken(time.Now())))
	var err error
	for range 2 {
		_, err = store.Inspect(t.Context(), "nightly", 0)
	}
	// The provider fails the test if it gets the token "first" again, and rejects "second".
	if err == nil || !strings.Contains(err.Error(), "invalid_grant") {
		t.Errorf("got the error %v, want the provider's answer to the second refresh token", err)
	}
}

func TestPipedKubeconfigDoesNotWaitForASilentProvider(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	silent := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		cancel()
		select {
		case <-t.Context().Done():
		case <-time.After(time.Minute):
			t.Error("the request still waits for the provider, a minute after it was canceled")
		}
	}))
	t.Cleanup(silent.Close)
	if _, err := openPiped(t, silent).Inspect(ctx, "nightly", 0); err == nil {
		t.Error("got no error, want that of the canceled request")
	}
}

func TestPipedLoginRecoversFromAnUnansweredRefresh(t *testing.T) {
	valid := idToken(time.Now().Add(time.Hour))
	unanswered := make(chan struct{})
	var refreshes atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path != "/token" {
			_, _ = fmt.Fprintf(w, `{"token_endpoint": "https://%s/token"}`, r.Host)
			return
		}
		sent := r.FormValue("refresh_token")
		switch refreshes.Add(1) {
		case 1:
			_, _ = fmt.Fprintf(w, `{"access_token": "unused", "id_token": %q, "refresh_token": "second"}`, idToken(time.Now()))
		case 2:
			close(unanswered)
			<-t.Context().Done()
		default:
			if sent != "second" {
				t.Errorf("got the refresh token %q after the timeout, want the latest one", sent)
			}
			_, _ = fmt.Fprintf(w, `{"access_token": "unused", "id_token": %q}`, valid)
		}
	}))
	t.Cleanup(server.Close)
	path, _ := writeOIDCKubeconfig(t, server, idToken(time.Now()), "first")
	config, err := clientcmd.LoadFromFile(path)
	must.Succeed(t, err)
	login := newPipedLogin(config.AuthInfos["oidc"].AuthProvider)
	_, err = login.nextToken()
	must.Succeed(t, err)

	login.timeout = time.Millisecond
	if _, err := login.nextToken(); !isRefreshFailure(err) {
		t.Fatalf("got the error %v, want a failed refresh", err)
	}
	select {
	case <-unanswered:
	case <-time.After(time.Minute):
		t.Fatal("the provider got no second refresh within a minute")
	}

	login.timeout = refreshTimeout
	if token, err := login.nextToken(); token != valid {
		t.Errorf("got the token %q and the error %v, want %q", token, err, valid)
	}
}
