//go:build linux || darwin

package kubernetesstore

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// Kubernetes returns Forbidden for many reasons, only one of which is a missing permission.
func TestF18ForbiddenErrorsNameTheirCause(t *testing.T) {
	for why, wantText := range map[string]string{
		`User "system:serviceaccount:default:scheduler" cannot update resource "leases" in API group "coordination.k8s.io"`: `lacks the permission "update"`,
		`User "scheduler" cannot create resource "leases"`:                                                                  "lease-shards.yaml",
		`User "scheduler" cannot do that`:                                                                                   "lacks a permission",
		"unable to create new content in namespace gone because it is being terminated":                                     "is being deleted",
		"exceeded quota: q, requested: count/leases=1, used: count/leases=0, limited: count/leases=0":                       "quota is exhausted",
		`admission webhook "names.example.com" denied the request: x509: certificate signed by unknown authority`:           "a cluster policy",
	} {
		synctest.Test(t, func(t *testing.T) {
			store := &kubernetes{rejectedSince: map[string]time.Time{}}
			forbidden := apierrors.NewForbidden(resource, "jobs", errors.New(why))
			if err := store.explain("get ", "jobs", forbidden); isConfigurationError(err) {
				t.Errorf("got %v, want a transient error while the server may be starting", err)
			}
			time.Sleep(startupGrace)
			if err := store.explain("get ", "jobs", forbidden); !isConfigurationError(err) || !strings.Contains(err.Error(), wantText) {
				t.Errorf("got error %v, want a ConfigurationError containing %q", err, wantText)
			}
		})
	}
}

func TestF18PlaintextToATLSPort(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	leases, err := v1.NewForConfig(&rest.Config{Host: strings.Replace(server.URL, "https", "http", 1)})
	must.Succeed(t, err)
	if _, err := New(leases.Leases("default")).Inspect(t.Context(), "jobs", 0); !isConfigurationError(err) || !strings.Contains(err.Error(), "expects TLS") {
		t.Errorf("got error %v, want a ConfigurationError saying that the server expects TLS", err)
	}
}

func TestF18MissingCredentialPlugin(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	for command, want := range map[string]bool{
		"no-such-plugin":  true,
		"/no/such/plugin": true,
		"false":           false, // its identity provider may be unavailable
	} {
		leases, err := v1.NewForConfig(&rest.Config{Host: server.URL, ExecProvider: &api.ExecConfig{
			APIVersion:      "client.authentication.k8s.io/v1",
			Command:         command,
			InteractiveMode: api.NeverExecInteractiveMode,
		}})
		must.Succeed(t, err)
		_, err = New(leases.Leases("default")).Inspect(t.Context(), "jobs", 0)
		if err == nil || isConfigurationError(err) != want {
			t.Errorf("%s: got the error %v, want one that is a ConfigurationError: %v", command, err, want)
		}
	}
}

func isConfigurationError(err error) bool {
	_, is := errors.AsType[*contract.ConfigurationError](err)
	return is
}

// The role of deploy/kubernetes/lease.yaml is enough for its own election, and for no other.
func TestF18MissingPermissions(t *testing.T) {
	t.Parallel()
	server := servertest.StartKubernetes(t)
	bid := func(store *Store, election string) error {
		_, err := store.Acquire(t.Context(), contract.Bid{Candidate: contract.Candidate{Key: election, ID: "a", TTL: short}, Claim: "a"})
		return err
	}
	// A server that has just started rejects every request, so the bid is retried.
	expectRejected := func(token, election, why string) {
		t.Helper()
		store := New(connect(t, server, token).Leases(namespace))
		var configErr *contract.ConfigurationError
		started := time.Now()
		err := bid(store, election)
		for ; !errors.As(err, &configErr) && time.Since(started) < waitTimeout; err = bid(store, election) {
			time.Sleep(100 * time.Millisecond)
		}
		if configErr == nil || !strings.Contains(configErr.Problem, why) || time.Since(started) < startupGrace {
			t.Errorf("%s in %q: got error %v after %v, want an error about %q after the startup grace period", token, election, err, time.Since(started), why)
		}
	}
	expectRejected(servertest.ServiceAccount, "scheduler", `lacks the permission "get"`)
	kubectl(t, server, "apply", "--filename", "../deploy/kubernetes/lease.yaml")
	allowed := New(connect(t, server, servertest.ServiceAccount).Leases(namespace))
	await.Success(t, "a bid with the role", func() error { return bid(allowed, "scheduler") })
	expectRejected(servertest.ServiceAccount, "other", `lacks the permission "get"`)
	expectRejected("stranger", "scheduler", "could not authenticate")

	// Without the Lease, create helps only in a separate rule, as the remedy says.
	addToRole := func(path, value string) {
		patch := `[{"op": "add", "path": "` + path + `", "value": ` + value + `}]`
		kubectl(t, server, "patch", "role", "scheduler", "--type", "json", "--patch", patch)
	}
	kubectl(t, server, "delete", "lease", "scheduler")
	addToRole("/rules/0/verbs/-", `"create"`)
	expectRejected(servertest.ServiceAccount, "scheduler", `lacks the permission "create"`)
	addToRole("/rules/-", `{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["create"]}`)
	await.Success(t, "a bid with the separate rule", func() error { return bid(allowed, "scheduler") })
	kubectl(t, server, "get", "lease", "scheduler")
}
