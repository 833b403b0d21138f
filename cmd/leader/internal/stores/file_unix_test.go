//go:build unix

package stores

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

// fileOfSize creates a file of zeros, and returns its path.
func fileOfSize(t *testing.T, path string, size int64) string {
	t.Helper()
	must.Succeed(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must.Succeed(t, os.WriteFile(path, nil, 0o600))
	must.Succeed(t, os.Truncate(path, size))
	return path
}

func expectTooLarge(t *testing.T, url, file string) {
	t.Helper()
	store, err := Location{URL: url}.Open()
	if err == nil {
		store.Close()
	}
	if err == nil || !strings.Contains(err.Error(), file+": the file is larger than 4 MiB") {
		t.Errorf("%s: got %v, want an error that says that %s is too large", url, err, file)
	}
}

func TestCheckSize(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for file, wantError := range map[string]bool{
		fileOfSize(t, dir+"/largest", maxFileSize):     false,
		fileOfSize(t, dir+"/too-large", maxFileSize+1): true,
		dir + "/missing": false,
		"":               false,
		"/dev/null":      false,
		"/dev/zero":      true,
	} {
		if err := checkSize("setting", file); (err != nil) != wantError {
			t.Errorf("%q: got %v, want an error: %t", file, err, wantError)
		}
	}
}

func TestHugePostgresFilesAreRefused(t *testing.T) {
	const url = "postgres://u@127.0.0.1:1/d?sslmode=require"
	huge := fileOfSize(t, t.TempDir()+"/huge", maxFileSize+1)
	t.Run("URL", func(t *testing.T) {
		for _, setting := range []string{"sslrootcert", "passfile", "service=a&servicefile", "sslkey=/dev/null&sslcert", "sslcert=/dev/null&sslkey"} {
			expectTooLarge(t, url+"&"+setting+"="+strings.ReplaceAll(huge, " ", "%20"), huge)
		}
	})
	for _, variable := range []string{"PGSSLROOTCERT", "PGPASSFILE"} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv(variable, huge)
			expectTooLarge(t, url, huge)
		})
	}
	for _, name := range []string{".postgresql/root.crt", ".pgpass"} {
		t.Run(name, func(t *testing.T) {
			home := t.TempDir()
			t.Setenv("HOME", home)
			t.Setenv("PGPASSFILE", "")
			expectTooLarge(t, url, fileOfSize(t, filepath.Join(home, name), maxFileSize+1))
		})
	}
}

// kubeconfigWith returns a kubeconfig whose current context has the given further settings. Its
// context "plain" has none.
func kubeconfigWith(cluster, user string) string {
	return fmt.Sprintf(`current-context: a
contexts: [{name: a, context: {cluster: a, user: a}}, {name: plain, context: {cluster: plain}}]
clusters:
- {name: a, cluster: {server: 'https://127.0.0.1:1', %s}}
- {name: plain, cluster: {server: 'http://127.0.0.1:1'}}
users: [{name: a, user: {%s}}]
`, cluster, user)
}

func TestHugeKubernetesFilesAreRefused(t *testing.T) {
	dir := t.TempDir()
	huge := fileOfSize(t, dir+"/huge", maxFileSize+1)
	t.Setenv("KUBECONFIG", huge)
	expectTooLarge(t, "kubernetes://n", huge)

	t.Setenv("KUBECONFIG", dir+"/config")
	for _, text := range []string{
		kubeconfigWith("certificate-authority: huge", ""),
		kubeconfigWith("", "client-certificate: huge, client-key: /dev/null"),
		kubeconfigWith("", "client-certificate: /dev/null, client-key: huge"),
		kubeconfigWith("", "tokenFile: huge"),
		kubeconfigWith("", "auth-provider: {name: oidc, config: {idp-certificate-authority: '"+huge+"'}}"),
	} {
		must.Succeed(t, os.WriteFile(dir+"/config", []byte(text), 0o600))
		expectTooLarge(t, "kubernetes://n", huge)
		store, err := Location{URL: "kubernetes://n?context=plain"}.Open()
		must.Succeed(t, err)
		store.Close()
	}
}

func TestKubeconfigCanBeAPipe(t *testing.T) {
	reader, writer, err := os.Pipe()
	must.Succeed(t, err)
	defer reader.Close()
	_, err = writer.WriteString(kubeconfigWith("", "token: secret"))
	must.Succeed(t, err)
	must.Succeed(t, writer.Close())
	store, err := Location{URL: fmt.Sprint("kubernetes://n?kubeconfig=/dev/fd/", reader.Fd())}.Open()
	must.Succeed(t, err)
	store.Close()
}

func TestMissingFileIsNamedUnlessItMayBeASecret(t *testing.T) {
	t.Chdir(t.TempDir())
	must.Succeed(t, os.Mkdir("secrets", 0o700))
	for value, wantShown := range map[string]bool{
		"ca.pem":                   true,
		"My Certs/schlüssel.p12":   true,
		"run/secrets/redis-token":  true,
		"secrets":                  true, // exists
		"/run/secrets/Password":    true,
		"../Password":              true,
		"~/Password":               true,
		"$CREDENTIALS_DIRECTORY/A": true,
		`"/etc/Kubeconfig"`:        true,
		"file:///etc/ssl/ca.pem":   true,
		"old.pem,new.pem":          true,

		"hunter2":                       false,
		"kT3/x9Qa+Zb1w0Yh7A==":          false,
		"kT3/x9QaZb1w0Yh7":              false,
		"abcdef.0123456789abcdef":       false,
		"eyJhbGci.eyJzdWIi.SflKxwRJSMe": false,
		"store: redis://:a@redis.svc":   false,
		strings.Repeat("MIIE", 100):     false,
	} {
		_, err := ReadFile("--tls-key", value)
		if err == nil || !strings.HasPrefix(err.Error(), "--tls-key") || strings.Contains(err.Error(), value) != wantShown {
			t.Errorf("%q: got %v, want an error that names the flag, and the value: %t", value, err, wantShown)
		}
	}
}

func TestMissingPostgresFileIsNamedUnlessItMayBeASecret(t *testing.T) {
	const url = "postgres://u@127.0.0.1:1/d?sslmode=require"
	for _, setting := range []string{"sslrootcert", "sslcert", "sslkey", "servicefile"} {
		t.Run(setting, func(t *testing.T) {
			t.Setenv("PGSSLCERT", os.DevNull)
			t.Setenv("PGSSLKEY", os.DevNull)
			if setting == "servicefile" {
				t.Setenv("PGSERVICE", "jobs")
			}
			for value, want := range map[string]string{"hunter2": setting + ": no such file", "missing.pem": "missing.pem"} {
				t.Setenv("PG"+strings.ToUpper(setting), value)
				_, err := Location{URL: url}.Open()
				expectRefusal(t, value, err, want)
			}
		})
	}
	_, err := Location{URL: "postgres://u@127.0.0.1:1/d?sslrootcert=system&connect_timeout=soon"}.Open()
	expectRefusal(t, "the system's CAs are no file", err, "connect_timeout")
}
