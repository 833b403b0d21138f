package clustertest

import (
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

// A namespace is a test's own Kubernetes namespace, under the Pod Security level "restricted".
type namespace string

func newNamespace(t *testing.T) namespace {
	t.Helper()
	ns := namespace("clustertest-" + strings.ToLower(rand.Text()[:8]))
	ns.kubectl(t, "create", "namespace", string(ns))
	t.Cleanup(func() {
		if t.Failed() {
			pods, _ := ns.try("get", "pods", "--output=wide")
			warnings, _ := ns.try("get", "events", "--field-selector=type=Warning,reason!=MissingClusterDNS")
			t.Logf("\n%s\n%s\n%s", pods, warnings, readLogs(t, string(ns), "tail -v -n 8"))
		}
		ns.kubectl(t, "delete", "namespace", string(ns), "--wait=false")
	})
	ns.kubectl(t, "label", "namespace", string(ns),
		"pod-security.kubernetes.io/enforce=restricted", "pod-security.kubernetes.io/warn=restricted")
	return ns
}

func (ns namespace) try(args ...string) (string, error) {
	return kubectl("", append([]string{"--namespace", string(ns)}, args...)...)
}

func (ns namespace) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	out, err := ns.try(args...)
	must.Succeed(t, err)
	return out
}

// apply fails on unknown fields and on warnings, including those of Pod Security.
func (ns namespace) apply(t *testing.T, manifest string) {
	t.Helper()
	_, err := kubectl(manifest, "--namespace", string(ns), "apply", "--validate=strict", "--warnings-as-errors", "--filename=-")
	must.Succeed(t, err)
}

// get returns the field of an object that a JSONPath expression selects.
func (ns namespace) get(t *testing.T, object, path string) string {
	t.Helper()
	return ns.kubectl(t, "get", object, "--output=jsonpath={"+path+"}")
}

// awaitField waits until a field of an object has the wanted value.
func (ns namespace) awaitField(t *testing.T, object, path, want string) {
	t.Helper()
	eventually(t, func() error {
		got, err := ns.try("get", object, "--output=jsonpath={"+path+"}")
		if err == nil && got != want {
			return fmt.Errorf("%s of %s is %q, want %q", path, object, got, want)
		}
		return err
	})
}

func (ns namespace) nodeOf(t *testing.T, pod string) node {
	t.Helper()
	return node(ns.get(t, "pod/"+pod, ".spec.nodeName"))
}

// inject triggers one of the faults in workload/faults.go in a pod's application. A fault that
// kills the application also fails the request, so callers must wait for the fault's effect.
func (ns namespace) inject(t *testing.T, pod, fault string) {
	t.Helper()
	if _, err := ns.try("exec", pod, "--", "wget", "-q", "-O-", "http://127.0.0.1:8080/fault/"+fault); err != nil {
		t.Logf("the request for the fault %q got no response", fault)
	}
}

// startRedis starts a Redis, creates the Secret that the manifests expect, and returns its URL.
func (ns namespace) startRedis(t *testing.T) (url string) {
	t.Helper()
	ns.apply(t, readFile(t, "testdata/redis.yaml"))
	ns.kubectl(t, "rollout", "status", "deployment/redis")
	url = "redis://:secret@" + ns.get(t, "service/redis", ".spec.clusterIP") + ":6379"
	ns.useRedis(t, url)
	return url
}

func (ns namespace) useRedis(t *testing.T, url string) {
	t.Helper()
	ns.kubectl(t, "create", "secret", "generic", "redis", "--from-literal=url="+url)
}

// manifest returns a shipped manifest. Edits are pairs of old and new text, and each must match.
func manifest(t *testing.T, name string, edits ...string) string {
	t.Helper()
	text := readFile(t, "../kubernetes/"+name)
	for i := 0; i < len(edits); i += 2 {
		if !strings.Contains(text, edits[i]) {
			t.Fatalf("%s does not contain %q", name, edits[i])
		}
		text = strings.ReplaceAll(text, edits[i], edits[i+1])
	}
	return text
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must.Succeed(t, err)
	return string(content)
}
