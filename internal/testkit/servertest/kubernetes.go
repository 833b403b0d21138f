//go:build unix

package servertest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

// Kubernetes is a kube-apiserver with a dedicated etcd. It cannot run pods.
type Kubernetes struct {
	*Server // Addr serves HTTPS with a self-signed certificate
	Etcd    *Etcd
}

// Bearer tokens of the API server's users. ServiceAccount has only the permissions that a test
// grants it through roles.
const (
	Admin          = "admin"
	ServiceAccount = "scheduler" // a service account in the default namespace
)

const tokens = Admin + `,admin,admin,"system:masters"
` + ServiceAccount + `,system:serviceaccount:default:scheduler,scheduler,"system:serviceaccounts"
`

// StartKubernetes starts the API server and waits until the default namespace exists.
func StartKubernetes(t testing.TB) *Kubernetes {
	t.Helper()
	program := Program(t, "kube-apiserver", "make servers")
	// Prefer the etcd that was built with the API server. The one on the PATH can be too old for
	// it, and watches then fail whenever another kind of object was written last.
	etcd, err := exec.LookPath(filepath.Join(filepath.Dir(program), "etcd"))
	if err != nil {
		etcd = Program(t, "etcd", "make servers")
	}
	k := &Kubernetes{Etcd: startEtcd(t, etcd, 1), Server: New(t)}
	file := func(name, text string) string {
		path := filepath.Join(k.Dir, name)
		must.Succeed(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must.Succeed(t, err)
	signing := file("accounts.pem", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	host, port, _ := net.SplitHostPort(k.Addr())
	args := []string{
		"--etcd-servers=http://" + k.Etcd.Members[0].Addr(), "--bind-address=" + host, "--advertise-address=" + host, "--secure-port=" + port,
		"--cert-dir=" + filepath.Join(k.Dir, "certificates"), "--token-auth-file=" + file("tokens.csv", tokens), "--authorization-mode=RBAC",
		"--service-account-issuer=https://" + k.Addr(), "--service-account-key-file=" + signing, "--service-account-signing-key-file=" + signing,
		"--disable-admission-plugins=ServiceAccount", "--endpoint-reconciler-type=none",
	}
	k.Command = func() *exec.Cmd { return exec.Command(program, args...) }
	k.IsReady = func() bool {
		return isOK("https://"+k.Addr()+"/api/v1/namespaces/default", http.Header{"Authorization": {"Bearer " + Admin}}, 5*time.Second)
	}
	k.Start()
	return k
}
