package kubernetesstore

import (
	"io"
	"os"
	"os/exec"
	"testing"

	"go.uber.org/goleak"
	client "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/internal/proof/scene"
	"example.com/leaderelection/internal/proof/servertest"
)

// The test's program is also what the candidate processes run.
func TestMain(m *testing.M) {
	klog.LogToStderr(false)
	klog.SetOutput(io.Discard) // client-go's electors tell much
	scene.Perform(func(_ string, servers []string) (contract.Store, error) {
		leases, err := clientOf(servers[0], servertest.ServiceAccount)
		if err != nil {
			return nil, err
		}
		return New(leases.Leases(namespace)), nil
	})
	redistest.Parallel(4) // they mostly wait for leases to end
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("k8s.io/klog/v2.(*flushDaemon).run.func1"))
}

const namespace = "default"

func clientOf(addr, token string) (*client.CoordinationV1Client, error) {
	return client.NewForConfig(&rest.Config{
		Host: "https://" + addr, BearerToken: token, TLSClientConfig: rest.TLSClientConfig{Insecure: true}, QPS: -1,
	})
}

// connect returns a client of one of the server's users.
func connect(t testing.TB, server *servertest.Kubernetes, token string) client.LeasesGetter {
	t.Helper()
	leases, err := clientOf(server.Addr(), token)
	must.Succeed(t, err)
	return leases
}

// kubectl is what an operator does, whatever namespace the one who runs the tests works in.
func kubectl(t testing.TB, server *servertest.Kubernetes, args ...string) {
	t.Helper()
	path, err := exec.LookPath("kubectl")
	if err != nil {
		t.Skip("SKIPPED, NOT TESTED: there is no kubectl: run `make setup`, which installs it")
	}
	must.Run(t, exec.Command(path, append([]string{"--kubeconfig=" + os.DevNull, "--server=https://" + server.Addr(), "--token=" + servertest.Admin, "--insecure-skip-tls-verify"}, args...)...))
}
