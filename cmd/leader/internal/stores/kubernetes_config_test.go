//go:build unix

package stores

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"example.com/leaderelection/internal/testkit/must"
)

// repeatedUser is what merging two kubeconfigs by hand can produce.
const repeatedUser = "users: [{name: a, user: {token: a}}, {name: a, user: {token: b}}, {name: b, user: {token: hunter2}}]"

func TestInvalidKubeconfigNamesTheCauseAndNoSecret(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		repeatedUser:                           `two users have the name "a"`,
		"clusters: [{name: a}, {name: a}]":     `two clusters have the name "a"`,
		"contexts: [{name: a}, {name: a}]":     `two contexts have the name "a"`,
		"kind: Config\n\nusers: hunter2: a":    "invalid YAML near line 3",
		"users: hunter2\x1b[0m":                "control characters",
		"aHVudGVyMg==":                         "not a kubeconfig",
		"apiVersion: v1\nkind: Secret":         "not a kubeconfig",
		kubeconfigWith("", "token: *hunter2"):  "invalid YAML",
		kubeconfigWith("", "token: [hunter2]"): "users.user.token has the wrong type",

		"extensions: [{name: a, extension: {b: hunter2}}, {name: a, extension: {}}]": "kubectl config view",

		kubeconfigWith("", "client-key-data: hunter2!"):                          "not valid base64",
		kubeconfigWith("", "tokenFile: hunter2"):                                 "tokenFile: no such file",
		kubeconfigWith("", "client-certificate: /dev/null, client-key: hunter2"): "client-key: no such file",
	} {
		file := fileWith(t, text)
		_, err := Location{URL: "kubernetes://n?kubeconfig=" + file}.Open()
		expectRefusal(t, text, err, file, want)
	}
}

func TestInvalidProxyURLShowsNoPassword(t *testing.T) {
	t.Parallel()
	for _, proxy := range []string{"app:hunter2@127.0.0.1:1", "http://app:hunter2/a@127.0.0.1:1"} {
		file := fileWith(t, kubeconfigWith("proxy-url: '"+proxy+"'", ""))
		_, err := Location{URL: "kubernetes://n?kubeconfig=" + file}.Open()
		expectRefusal(t, proxy, err, "proxy-url", "http://")
	}
}

func TestMistakesWithAKubeconfigStayVisible(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	kubeconfig := func(cluster, user string) string { return fileWith(t, kubeconfigWith(cluster, user)) }
	broken := fileWith(t, repeatedUser)

	// Relative paths start at the kubeconfig, so this is not the file that the error is about.
	hasToken := kubeconfig("certificate-authority: ca.pem", "tokenFile: token")
	must.Succeed(t, os.WriteFile(filepath.Join(filepath.Dir(hasToken), "token"), []byte("hunter2"), 0o600))

	// This path is in the kubeconfig's directory, but was not written as a bare name.
	absolute := filepath.Join(dir, "config")
	must.Succeed(t, os.WriteFile(absolute, []byte(kubeconfigWith("", "tokenFile: '"+dir+"/token'")), 0o600))

	for files, want := range map[string]string{
		dir + "/missing":           "KUBECONFIG " + dir + "/missing: no such file",
		"kube.yaml":                "KUBECONFIG kube.yaml: no such file",
		dir + ":" + broken:         "KUBECONFIG " + dir + ": is a directory",
		dir + "/missing:" + broken: "KUBECONFIG " + broken + ": two users",
		"/dev/null":                "no context is defined in /dev/null",
		hasToken:                   "ca.pem: no such file",
		absolute:                   dir + "/token: no such file",

		// client-go does not need this tokenFile, so it is not the cause.
		kubeconfig("certificate-authority: ca.pem", "token: a, tokenFile: unused"): "ca.pem: no such file",

		kubeconfig("", "client-certificate-data: aGk=, client-key-data: aGk="):          "Kubernetes configuration: tls: failed to find any PEM data",
		fileWith(t, strings.TrimPrefix(kubeconfigWith("", ""), "current-context: a\n")): "set its current-context",
	} {
		t.Setenv("KUBECONFIG", files)
		_, err := Location{URL: "kubernetes://n"}.Open()
		expectRefusal(t, files, err, want)
	}
}

// client-go needs neither of these files, so a kubeconfig with them works in kubectl.
func TestKubeconfigMayNameFilesThatAreNotNeeded(t *testing.T) {
	t.Parallel()
	file := fileWith(t, kubeconfigWith("", "token: a, tokenFile: missing, client-key: missing"))
	store, err := Location{URL: "kubernetes://n?kubeconfig=" + file}.Open()
	must.Succeed(t, err)
	store.Close()
}

// The refresher loads the kubeconfig again, long after the start.
func TestKubeconfigThatBreaksLaterShowsNoSecret(t *testing.T) {
	server := startOIDCCluster(t, idToken(time.Now().Add(time.Hour)))
	path, location := writeOIDCKubeconfig(t, server, idToken(time.Now().Add(-time.Hour)), "first")
	store, err := location.Open()
	must.Succeed(t, err)
	defer store.Close()
	must.Succeed(t, os.WriteFile(path, []byte(repeatedUser), 0o600))

	_, err = store.Inspect(t.Context(), "nightly", 0)
	expectRefusal(t, "a refresh", err, "two users")
	err = clientcmd.PersisterForUser(newKubeconfigLoader(path), "a").Persist(nil)
	expectRefusal(t, "saving a login", err, "two users")
}
