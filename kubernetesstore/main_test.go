//go:build linux || darwin

package kubernetesstore

import (
	"io"
	"os"
	"os/exec"
	"testing"
	"time"

	"go.uber.org/goleak"
	client "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/scenario"
	"example.com/leaderelection/internal/testkit/servertest"
)

// The candidate processes also run this test binary.
func TestMain(m *testing.M) {
	klog.LogToStderr(false)
	klog.SetOutput(io.Discard) // client-go's leader election logs a lot
	scenario.RunIfCandidate(func(_ string, servers []string) (contract.Store, error) {
		leases, err := clientOf(servers[0], servertest.ServiceAccount)
		if err != nil {
			return nil, err
		}
		return New(leases.Leases(namespace)), nil
	})
	servertest.Parallel(4) // the tests mostly wait for leases to expire
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("k8s.io/klog/v2.(*flushDaemon).run.func1"))
}

const namespace = "default"

func clientOf(addr, token string) (*client.CoordinationV1Client, error) {
	return client.NewForConfig(&rest.Config{
		Host: "https://" + addr, BearerToken: token, TLSClientConfig: rest.TLSClientConfig{Insecure: true}, QPS: -1,
	})
}

// connect returns a client that authenticates with the given token.
func connect(t testing.TB, server *servertest.Kubernetes, token string) client.LeasesGetter {
	t.Helper()
	leases, err := clientOf(server.Addr(), token)
	must.Succeed(t, err)
	return leases
}

// kubectl runs kubectl as an operator, regardless of the current namespace of the person running
// the tests.
func kubectl(t testing.TB, server *servertest.Kubernetes, args ...string) {
	t.Helper()
	path := servertest.Program(t, "kubectl", "make setup-rest")
	must.Run(t, exec.Command(path, append([]string{"--kubeconfig=" + os.DevNull, "--server=https://" + server.Addr(), "--token=" + servertest.Admin, "--insecure-skip-tls-verify"}, args...)...))
}

// Helpers that drive an election step by step.

const (
	ttl         = 3 * time.Second
	waitTimeout = 30 * time.Second // timeout for events that must happen, even on a busy machine
)

// newVacantElection sets up the election "jobs" without a leader. The TTL is an hour, because the test
// machine may stall.
func newVacantElection(t testing.TB) (*fakeAPI, contract.Candidate) {
	t.Helper()
	api := newFakeAPI(t)
	store := New(api)
	release(t, store, win(t, store, contract.Candidate{Key: "jobs", ID: "settler", TTL: 100 * time.Millisecond}))
	return api, contract.Candidate{Key: "jobs", ID: "a", TTL: time.Hour}
}

// win bids until the lease is granted.
func win(t testing.TB, store *Store, who contract.Candidate) (lease contract.Lease) {
	t.Helper()
	await.That(t, "a grant", func() bool {
		state, err := store.Acquire(t.Context(), contract.Bid{Candidate: who, Claim: who.ID})
		must.Succeed(t, err)
		lease = contract.Lease{Candidate: who, Claim: who.ID, Term: state.Term, Since: state.Now}
		return state.Verdict == contract.Granted
	})
	return lease
}

// expectVerdict makes a bid and checks its verdict.
func expectVerdict(t testing.TB, store *Store, who contract.Candidate, want contract.Verdict) {
	t.Helper()
	if state, err := store.Acquire(t.Context(), contract.Bid{Candidate: who, Claim: who.ID}); err != nil || state.Verdict != want {
		t.Errorf("the bid by %s for %s got %v, %v; want %v", who.ID, who.Key, state.Verdict, err, want)
	}
}

func expectRenewal(t testing.TB, store *Store, lease contract.Lease) {
	t.Helper()
	if state, err := store.Renew(t.Context(), lease); err != nil || state.Verdict != contract.Granted {
		t.Errorf("Renew got %v, %v; want granted", state.Verdict, err)
	}
}

func release(t testing.TB, store *Store, lease contract.Lease) {
	t.Helper()
	must.Succeed(t, store.Release(t.Context(), lease, contract.End{}))
}
