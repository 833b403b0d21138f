//go:build unix

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/kubernetesstore"
)

// This file uses the repository's internal test helpers. Leave it out when you copy the example.

const (
	guide      = "../../docs/guides/moving.md"
	reconciled = "reconciled default/settings"
	leaseTime  = 15 * time.Second
)

func TestTheGuideShowsTheNewElection(t *testing.T) {
	docexample.MustBeIn(t, "after.go", docexample.Block(t, guide, "// runAfter"))
}

// The test starts another process after each exit, as the kubelet would.
func TestOneControllerRunsAtATime(t *testing.T) {
	testenv.SkipIfShort(t)
	c := newCluster(t)

	t.Log("A new Lease waits once.")
	started := time.Now()
	first := c.start()
	first.Await(reconciled)
	if waited := time.Since(started); waited < leaseTime {
		t.Errorf("the first leader started after %v, want at least %v", waited, leaseTime)
	}

	t.Log("A step-down waits for the current reconcile, and ends the process.")
	second := c.startFollower()
	finish := c.holdReconcile(first)
	c.requestStepDown()
	first.Await("term ended")
	time.Sleep(2 * time.Second) // gives a faulty program time to release the lease or to exit
	if first.HasEnded() || slices.Contains(c.workers(), second.Pid) {
		t.Fatal("the leader has handed over during a reconcile, want it to wait")
	}
	finish()
	await.That(t, "the exit after the step-down", first.HasEnded)
	must.Succeed(t, first.Err)
	second.Await(reconciled)

	t.Log("In an outage, the leader exits without waiting for its reconcile, and the follower stays.")
	third := c.startFollower()
	finish = c.holdReconcile(second)
	c.server.Kill()
	await.That(t, "the exit in the outage", second.HasEnded)
	if second.Err == nil {
		t.Error("got a clean exit after the lost lease, want a failure")
	}
	finish()
	c.server.Start()
	third.Await(reconciled)

	t.Log("A rollback to client-go.")
	old := c.start("ELECTION=client-go")
	time.Sleep(3 * time.Second) // gives client-go time to take a lease that it does not respect
	third.Stop()
	old.Await(reconciled)

	t.Log("A rolling update from client-go.")
	updated := c.startFollower()
	must.Succeed(t, old.Signal(syscall.SIGTERM))
	updated.Await(reconciled)
	c.startFollower().Stop()
	updated.Stop()

	want := []int{first.Pid, second.Pid, third.Pid, old.Pid, updated.Pid}
	if got := c.workers(); !slices.Equal(got, want) {
		t.Errorf("the processes reconciled in the order %v, want %v", got, want)
	}
}

// A cluster is a real API server, and the processes of the example that use it.
type cluster struct {
	t          *testing.T
	server     *servertest.Kubernetes
	admin      kubernetes.Interface
	fleet      *docexample.Fleet
	kubeconfig string
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	server := servertest.StartKubernetes(t)
	host := "https://" + server.Addr()
	admin, err := kubernetes.NewForConfig(&rest.Config{
		Host:            host,
		BearerToken:     servertest.Admin,
		TLSClientConfig: rest.TLSClientConfig{Insecure: true},
	})
	must.Succeed(t, err)
	install(t, admin)

	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	must.Succeed(t, clientcmd.WriteToFile(api.Config{
		Clusters:       map[string]*api.Cluster{"test": {Server: host, InsecureSkipTLSVerify: true}},
		AuthInfos:      map[string]*api.AuthInfo{"test": {Token: servertest.ServiceAccount}},
		Contexts:       map[string]*api.Context{"test": {Cluster: "test", AuthInfo: "test"}},
		CurrentContext: "test",
	}, kubeconfig))
	return &cluster{t: t, server: server, admin: admin, fleet: newFleet(t), kubeconfig: kubeconfig}
}

// install creates an object to reconcile, and the role that client-go needs, with watch added.
func install(t *testing.T, admin kubernetes.Interface) {
	t.Helper()
	meta := metav1.ObjectMeta{Name: "settings"}
	role := &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"configmaps"}, Verbs: []string{"list", "watch"}},
		{APIGroups: []string{"coordination.k8s.io"}, Resources: []string{"leases"}, Verbs: []string{"get", "create", "update", "watch"}},
	}}
	binding := &rbacv1.RoleBinding{
		ObjectMeta: meta,
		RoleRef:    rbacv1.RoleRef{Kind: "Role", Name: role.Name},
		Subjects:   []rbacv1.Subject{{Kind: "ServiceAccount", Name: servertest.ServiceAccount}},
	}
	_, err := admin.RbacV1().Roles("default").Create(t.Context(), role, metav1.CreateOptions{})
	must.Succeed(t, err)
	_, err = admin.RbacV1().RoleBindings("default").Create(t.Context(), binding, metav1.CreateOptions{})
	must.Succeed(t, err)
	_, err = admin.CoreV1().ConfigMaps("default").Create(t.Context(), &corev1.ConfigMap{ObjectMeta: meta}, metav1.CreateOptions{})
	must.Succeed(t, err)
}

// holdSource makes a reconcile last as long as the file "hold" exists.
const holdSource = `package main
import ("log"; "os"; "time")
func hold() {
	for _, err := os.Stat("hold"); err == nil; _, err = os.Stat("hold") {
		log.Print("holding")
		time.Sleep(time.Second)
	}
}`

// newFleet builds the example with reconciles that the test can hold.
func newFleet(t *testing.T) *docexample.Fleet {
	t.Helper()
	files := []string{"main.go", "before.go", "after.go", "controller.go"}
	sources := append(make([]string, 0, 1+len(files)), holdSource)
	for _, file := range files {
		source, err := os.ReadFile(file)
		must.Succeed(t, err)
		sources = append(sources, strings.Replace(string(source), `log.Printf("reconciled`, `hold(); log.Printf("reconciled`, 1))
	}
	return docexample.NewFleet(t, sources...)
}

func (c *cluster) start(env ...string) *docexample.Instance {
	c.t.Helper()
	return c.fleet.Start(append(env, "KUBECONFIG="+c.kubeconfig)...)
}

func (c *cluster) startFollower() *docexample.Instance {
	c.t.Helper()
	follower := c.start()
	follower.Await("following")
	return follower
}

// holdReconcile waits until the leader is in a reconcile, which lasts until finish is called.
func (c *cluster) holdReconcile(leader *docexample.Instance) (finish func()) {
	c.t.Helper()
	file := filepath.Join(c.fleet.Dir, "hold")
	must.Succeed(c.t, os.WriteFile(file, nil, 0o600))
	leader.Await("holding")
	return func() { must.Succeed(c.t, os.Remove(file)) }
}

// requestStepDown does not wait for the handover.
func (c *cluster) requestStepDown() {
	store := kubernetesstore.New(c.admin.CoordinationV1().Leases("default"))
	operator := leaderelection.Operator{Store: store, Key: "controller", Name: "test"}
	done := make(chan struct{})
	c.t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		_, err := operator.StepDown(c.t.Context(), "")
		c.t.Logf("StepDown returned %v", err) // the test observes the processes instead
	}()
}

// workers returns the processes that have reconciled, in order. A process appears again if it has
// reconciled after another one.
func (c *cluster) workers() (pids []int) {
	for _, line := range c.fleet.Log() {
		if strings.Contains(line.Text, reconciled) {
			pids = append(pids, line.Pid)
		}
	}
	return slices.Compact(pids)
}
