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

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
)

// Kubernetes forbids for many reasons. The role is to blame for one of them.
func TestF18RefusalsNameTheirReason(t *testing.T) {
	for why, says := range map[string]string{
		`User "system:serviceaccount:default:scheduler" cannot update resource "leases" in API group "coordination.k8s.io"`: "grant it",
		"unable to create new content in namespace gone because it is being terminated":                                     "is being deleted",
		"exceeded quota: q, requested: count/leases=1, used: count/leases=0, limited: count/leases=0":                       "quota is used up",
		`admission webhook "names.example.com" denied the request: x509: certificate signed by unknown authority`:           "a rule of the cluster",
	} {
		synctest.Test(t, func(t *testing.T) {
			store := &kubernetes{refused: map[string]time.Time{}}
			forbidden := apierrors.NewForbidden(resource, "jobs", errors.New(why))
			if err := store.explain("get ", "jobs", forbidden); isMistake(err) {
				t.Errorf("%v, of a server that may have just started", err)
			}
			time.Sleep(settling)
			if err := store.explain("get ", "jobs", forbidden); !isMistake(err) || !strings.Contains(err.Error(), says) {
				t.Errorf("%v does not say %q", err, says)
			}
		})
	}
}

func TestF18PlaintextToAPortForTLS(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	leases, err := v1.NewForConfig(&rest.Config{Host: strings.Replace(server.URL, "https", "http", 1)})
	must.Succeed(t, err)
	if _, err := New(leases.Leases("default")).Inspect(t.Context(), "jobs", 0); !isMistake(err) || !strings.Contains(err.Error(), "expects TLS") {
		t.Errorf("%v does not say that TLS is expected", err)
	}
}

func isMistake(err error) bool {
	_, is := errors.AsType[*contract.ConfigurationError](err)
	return is
}
