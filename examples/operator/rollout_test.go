//go:build unix

package operator_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"example.com/leaderelection/examples/operator"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

const (
	namespace = "default"
	leaseName = "1a2b.example.com"
)

// A Deployment stops the old pod only after the new pod has passed its readiness probe.
func TestRolloutOnARealLease(t *testing.T) {
	api := servertest.StartKubernetes(t)
	admin, err := client.New(clusterFor(api, servertest.Admin), client.Options{})
	must.Succeed(t, err)
	install(t, admin)

	old := startPod(t, api)
	await.That(t, "the old pod's reconcile", old.reconcile.hasStarted)
	updated := startPod(t, api)
	await.That(t, "the new pod's readiness", updated.isReady)
	before := getLease(t, admin)
	if got := *before.LeaseDurationSeconds; got != 16 {
		t.Errorf("got a lease of %d s, want the manager's default of 15 s and the store's extra second", got)
	}

	old.terminate()
	await.That(t, "the cancellation of the old pod's reconcile", old.reconcile.isCanceled)
	canceled := getLease(t, admin)
	await.That(t, "a renewal", func() bool { return !getLease(t, admin).RenewTime.Equal(canceled.RenewTime) })
	time.Sleep(settle)
	if updated.reconcile.hasStarted() {
		t.Fatal("the new pod reconciles beside the old pod")
	}

	old.reconcile.finish()
	await.That(t, "the old pod's exit", old.exited.Load)
	if holder := getLease(t, admin).HolderIdentity; holder != nil && *holder == *before.HolderIdentity {
		t.Errorf("the old pod %s still holds the Lease after its exit", *holder)
	}
	await.That(t, "the new pod's reconcile", updated.reconcile.hasStarted)
	if got, previous := updated.reconcile.term(), old.reconcile.term(); got <= previous {
		t.Errorf("got the term %d, want one above the old pod's %d", got, previous)
	}
}

func clusterFor(api *servertest.Kubernetes, token string) *rest.Config {
	return &rest.Config{
		Host:            "https://" + api.Addr(),
		BearerToken:     token,
		TLSClientConfig: rest.TLSClientConfig{Insecure: true},
	}
}

// install creates an object to reconcile, and the role that kubebuilder generates for an election.
func install(t *testing.T, admin client.Client) {
	t.Helper()
	meta := metav1.ObjectMeta{Name: "operator", Namespace: namespace}
	verbs := []string{"get", "list", "watch", "create", "update", "patch", "delete"}
	role := &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"configmaps"}, Verbs: verbs},
		{APIGroups: []string{"coordination.k8s.io"}, Resources: []string{"leases"}, Verbs: verbs},
	}}
	binding := &rbacv1.RoleBinding{
		ObjectMeta: meta,
		RoleRef:    rbacv1.RoleRef{Kind: "Role", Name: role.Name},
		Subjects:   []rbacv1.Subject{{Kind: "ServiceAccount", Name: servertest.ServiceAccount}},
	}
	for _, object := range []client.Object{role, binding, &corev1.ConfigMap{ObjectMeta: meta}} {
		must.Succeed(t, admin.Create(t.Context(), object))
	}
}

func getLease(t *testing.T, admin client.Client) coordinationv1.LeaseSpec {
	t.Helper()
	var lease coordinationv1.Lease
	must.Succeed(t, admin.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: leaseName}, &lease))
	return lease.Spec
}

// A pod is an operator whose reconcile lasts until the test finishes it.
type pod struct {
	probes    string
	reconcile *task
	terminate func()
	exited    atomic.Bool
}

func startPod(t *testing.T, api *servertest.Kubernetes) *pod {
	t.Helper()
	ctx, terminate := context.WithCancel(t.Context())
	p := &pod{probes: servertest.New(t).Addr(), terminate: terminate}
	m, err := operator.NewManager(clusterFor(api, servertest.ServiceAccount), ctrl.Options{
		LeaderElection:          true,
		LeaderElectionID:        leaseName,
		LeaderElectionNamespace: namespace,
		HealthProbeBindAddress:  p.probes,
		Metrics:                 server.Options{BindAddress: "0"},
		Cache:                   cache.Options{DefaultNamespaces: map[string]cache.Config{namespace: {}}},
		Controller:              config.Controller{SkipNameValidation: new(true)}, // the pods share a process
	})
	must.Succeed(t, err)
	must.Succeed(t, m.AddReadyzCheck("readyz", healthz.Ping))
	must.Succeed(t, ctrl.NewControllerManagedBy(m).For(&corev1.ConfigMap{}).Complete(p))

	// Cleanups run in reverse order, so the task finishes before this wait.
	t.Cleanup(func() { await.That(t, "the pod's exit", p.exited.Load) })
	p.reconcile = newTask(t, true)
	go func() {
		defer p.exited.Store(true)
		if err := m.Start(ctx); err != nil {
			t.Errorf("Start returned %v, want nil", err)
		}
	}()
	return p
}

func (p *pod) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	return ctrl.Result{}, p.reconcile.Start(ctx)
}

func (p *pod) isReady() bool {
	prober := http.Client{Timeout: 5 * time.Second}
	response, err := prober.Get("http://" + p.probes + "/readyz")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}
