package stores

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/testkit/must"
)

// idToken returns an unsigned token. client-go reads only its expiry.
func idToken(expiry time.Time) string {
	claims := fmt.Appendf(nil, `{"exp":%d}`, expiry.Unix())
	return "header." + base64.RawURLEncoding.EncodeToString(claims) + ".signature"
}

// startOIDCCluster starts a server that is both an API server without Leases, which accepts only
// the ID token valid, and an identity provider, which issues it once for the refresh token
// "first".
func startOIDCCluster(t *testing.T, valid string) *httptest.Server {
	var isSpent atomic.Bool
	mux := http.NewServeMux()
	mux.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, `{"token_endpoint": "https://%s/token"}`, r.Host)
	})
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.FormValue("refresh_token") {
		case "first":
			if isSpent.Swap(true) {
				t.Error("the provider got a spent refresh token")
			}
			_, _ = fmt.Fprintf(w, `{"access_token": "unused", "id_token": %q, "refresh_token": "second"}`, valid)
		case "outage":
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = fmt.Fprint(w, `{"error": "temporarily_unavailable"}`)
		default:
			w.WriteHeader(http.StatusBadRequest)
			_, _ = fmt.Fprint(w, `{"error": "invalid_grant"}`)
		}
	})
	mux.HandleFunc("/apis/", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+valid {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.WriteHeader(http.StatusNotFound)
	})
	server := httptest.NewTLSServer(mux)
	t.Cleanup(server.Close)
	return server
}

// writeOIDCKubeconfig writes a kubeconfig whose current context is not the one with the OIDC login.
// It returns the file's path and the store's location.
func writeOIDCKubeconfig(t *testing.T, server *httptest.Server, id, refresh string) (string, Location) {
	t.Helper()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	content := fmt.Sprintf(`
current-context: other
contexts:
- {name: other, context: {cluster: test, user: other}}
- {name: oidc, context: {cluster: test, user: oidc}}
clusters:
- {name: test, cluster: {server: '%[1]s', certificate-authority-data: %[2]s}}
users:
- {name: other, user: {token: unrelated}}
- name: oidc
  user:
    auth-provider:
      name: oidc
      config:
        client-id: kubectl
        idp-issuer-url: '%[1]s'
        idp-certificate-authority-data: %[2]s
        id-token: %[3]s
        refresh-token: '%[4]s'
`, server.URL, base64.StdEncoding.EncodeToString(certificate), id, refresh)
	path := filepath.Join(t.TempDir(), "kubeconfig")
	must.Succeed(t, os.WriteFile(path, []byte(content), 0o600))
	return path, Location{URL: "kubernetes://default?context=oidc&kubeconfig=" + path}
}

func TestKubeconfigWithOIDC(t *testing.T) {
	valid := idToken(time.Now().Add(time.Hour))
	for _, test := range []struct {
		name, id, wantRefresh string
	}{
		{name: "valid token", id: valid, wantRefresh: "first"},
		{name: "expired token", id: idToken(time.Now().Add(-time.Hour)), wantRefresh: "second"},
	} {
		t.Run(test.name, func(t *testing.T) {
			path, location := writeOIDCKubeconfig(t, startOIDCCluster(t, valid), test.id, "first")
			store, err := location.Open()
			must.Succeed(t, err)
			defer store.Close()
			_, err = store.Inspect(t.Context(), "nightly", 0)
			must.Succeed(t, err)

			// kubectl needs the new refresh token, because the provider can have revoked the old one.
			saved, err := clientcmd.LoadFromFile(path)
			must.Succeed(t, err)
			login := saved.AuthInfos["oidc"].AuthProvider.Config
			if login["id-token"] != valid || login["refresh-token"] != test.wantRefresh {
				t.Errorf("got the login %v, want the ID token %q and the refresh token %q", login, valid, test.wantRefresh)
			}
			if saved.CurrentContext != "other" || saved.AuthInfos["other"].Token != "unrelated" {
				t.Errorf("got the context %q and the other user %v, want both unchanged", saved.CurrentContext, saved.AuthInfos["other"])
			}
		})
	}
}

// Each store stands for a job that has read the kubeconfig before any of them refreshes its token.
func TestStoresShareAnOIDCLogin(t *testing.T) {
	server := startOIDCCluster(t, idToken(time.Now().Add(time.Hour)))
	_, location := writeOIDCKubeconfig(t, server, idToken(time.Now().Add(-time.Hour)), "first")
	var jobs [3]Store
	for i := range jobs {
		store, err := location.Open()
		must.Succeed(t, err)
		defer store.Close()
		jobs[i] = store
	}
	var group sync.WaitGroup
	for _, store := range jobs {
		group.Go(func() {
			if _, err := store.Inspect(t.Context(), "nightly", 0); err != nil {
				t.Errorf("got the error %v, want none", err)
			}
		})
	}
	group.Wait()
}

func TestStoreUsesANewOIDCLogin(t *testing.T) {
	valid := idToken(time.Now().Add(time.Hour))
	for name, old := range map[string]string{
		"expired":  idToken(time.Now().Add(-time.Hour)),
		"rejected": idToken(time.Now().Add(2 * time.Hour)),
	} {
		t.Run(name, func(t *testing.T) {
			server := startOIDCCluster(t, valid)
			path, location := writeOIDCKubeconfig(t, server, old, "revoked")
			store, err := location.Open()
			must.Succeed(t, err)
			defer store.Close()
			if _, err := store.Inspect(t.Context(), "nightly", 0); KindOf(err) != errkind.Login {
				t.Fatalf("got the error %v, want a rejected login", err)
			}
			renewed, _ := writeOIDCKubeconfig(t, server, valid, "first")
			must.Succeed(t, os.Rename(renewed, path))
			_, err = store.Inspect(t.Context(), "nightly", 0)
			must.Succeed(t, err)
		})
	}
}

func TestOIDCLoginThatCannotBeRefreshed(t *testing.T) {
	for _, test := range []struct {
		name, refresh string
		isStopped     bool
		want          errkind.Kind
	}{
		{name: "revoked refresh token", refresh: "revoked", want: errkind.Login},
		{name: "no refresh token", refresh: "", want: errkind.Login},
		{name: "unavailable provider", refresh: "outage", want: errkind.Other},
		{name: "stopped provider", refresh: "first", isStopped: true, want: errkind.ConnectionRefused},
	} {
		t.Run(test.name, func(t *testing.T) {
			expired := idToken(time.Now().Add(-time.Hour))
			server := startOIDCCluster(t, "unused")
			_, location := writeOIDCKubeconfig(t, server, expired, test.refresh)
			if test.isStopped {
				server.Close()
			}
			err := failure(t, location, time.Minute)
			if got := KindOf(err); got != test.want {
				t.Errorf("got the error %q of kind %d, want kind %d", err, got, test.want)
			}
			if want := "could not be refreshed"; !strings.Contains(err.Error(), want) {
				t.Errorf("got the error %q, want advice with %q", err, want)
			}
		})
	}
}
