package stores

import (
	"net/url"
	"strings"
	"testing"
)

// The test only opens the stores, and none of them may get as far as connecting.
func TestMisplacedSecretsAreRejectedAndNotShown(t *testing.T) {
	t.Parallel()
	key := url.QueryEscape("-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----")
	for _, rawURL := range []string{
		"redis://127.0.0.1:1?Password=hunter2",
		"redis://127.0.0.1:1?dial_timeout=hunter2",
		"redis://localhost,password=hunter2",
		"valkey://localhost;Password=hunter2",
		"redis+cluster://127.0.0.1:1,password=hunter2",
		"redis+sentinel://127.0.0.1:1/main,password=hunter2",
		"redis+sentinel://127.0.0.1:1/main?password=hunter2",
		"unix:///missing/socket&password=hunter2",
		"postgres://127.0.0.1:1/jobs;user=app;password=hunter2",
		"postgres://127.0.0.1:1/jobs&password=hunter2",
		"postgres://127.0.0.1:1/jobs?user=app;Pwd=hunter2",
		"postgres://127.0.0.1:1/jobs?connect_timeout=5?sslpassword=hunter2",
		"postgres://127.0.0.1:1/jobs?sslcert=/dev/null&sslkey=" + key,
		"mysql://app@127.0.0.1:1/jobs;password=hunter2",
		"mysql://app@127.0.0.1:1/jobs;key=hunter2",
		"postgres://127.0.0.1:1/jobs&sig=hunter2",
		"postgres://127.0.0.1:1/jobs/key=hunter2",
		"postgres://127.0.0.1:1/jobs?schema=elections?password=hunter2",
		"postgres://127.0.0.1:1/jobs?schema=elections;key=hunter2",
		"mysql://app@127.0.0.1:1/jobs?socket=/missing?password=hunter2",
		"etcd://127.0.0.1:1?password=hunter2",
		"etcd://127.0.0.1:1/?token=hunter2",
		"kubernetes://default?kubeconfig=/missing&token=hunter2",
		"kubernetes://default?kubeconfig=/missing?token=hunter2",
		"file:///missing?password=hunter2",
	} {
		store, err := Location{URL: rawURL}.Open()
		if err == nil {
			store.Close()
		}
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want an error without the secret", rawURL, err)
		}
	}
}

// The doctor and the demo open Redis without [Location.Open].
func TestRedisClientRejectsAMisplacedSecret(t *testing.T) {
	t.Parallel()
	client, err := Redis("redis+sentinel://127.0.0.1:1/main,password=hunter2")
	if err == nil {
		Disconnect(client)
		t.Error("got a client, want an error")
	}
}

func TestSecretsInTheirPlaceAreAccepted(t *testing.T) {
	t.Parallel()
	for _, rawURL := range []string{
		"redis://app:a;token=b@127.0.0.1:1",
		"redis+sentinel://127.0.0.1:1/main?sentinel_password=a,token=b",
		"postgres://127.0.0.1:1/jobs?user=app&password=a;token%3Db&sslpassword=c",
		"postgres://127.0.0.1:1/jobs?options=-c%20myapp.token%3Db&application_name=a,token%3Db",
		"mysql://app@127.0.0.1:1/jobs?old_passwords=0&sql_require_primary_key=ON&allowCleartextPasswords=true",
		"file://" + t.TempDir() + "/a,token=b",
	} {
		store, err := Location{URL: rawURL}.Open()
		if err != nil {
			t.Errorf("%s: got %v, want no error", rawURL, err)
			continue
		}
		store.Close()
	}
}
