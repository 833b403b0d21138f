package stores

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/text"
)

// An error names what is wrong, and does not quote the password. FuzzRedisPassword does the same for Redis.
func TestURLsThatCannotBeOpened(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"hunter2":          "the URL of --store is not valid",
		"hunter2://host":   "the URL of --store is not valid",
		"redis://hunter#2": "the Redis URL is not valid",
		"redis+sentinel://127.0.0.1/main?replica_only=true":                                   "the Redis URL is not valid", // replicas refuse elections
		"postgres://user:hunter2@host:port/db":                                                "the URL of PostgreSQL is not valid",
		"postgres://user:hunter2@127.0.0.1:1/db?sslmode=verify-full&sslrootcert=/missing.pem": "/missing.pem",
		"postgres://user:hunter2@127.0.0.1:1/db?application_name=leader@web1":                 "refused",
		"postgres://user:12/hunter2=@127.0.0.1:1/db":                                          "the URL of PostgreSQL is not valid",
		"mysql://user:hunter2@host:port/db":                                                   "the URL of MySQL is not valid",
		"mysql://user:hunter2@127.0.0.1:1/db?ssl-mode=on":                                     "write ssl-mode=",
		"mysql://user:hunter2@127.0.0.1:1/db?tls=on":                                          "the URL of MySQL: ",
		"mysql://user:hunter2@127.0.0.1:1":                                                    "Nothing listens there",
		"etcd://user:hunter2@host:port":                                                       "the URL of etcd is not valid",
		"etcd://user:hunter2@127.0.0.1:1":                                                     "Nothing listens there",
		"kubernetes://default?kubeconfig=/missing":                                            "/missing",
		"kubernetes://default?hunter2=x":                                                      "the URL of Kubernetes is not valid",
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			if err := failure(t, Location{URL: url}, 40*time.Second); !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s: %v", url, err)
			}
		})
	}
}

// An error says what people of the command line can do about it, and says once that no answer came.
func TestErrorsAreExplained(t *testing.T) {
	const told = "not elected within --wait 8s: no answer from the store in time: context deadline exceeded"
	for says, err := range map[string]error{
		told + "\n  " + silenceHint: errors.New(told),
		"no answer from the store within " + Timeout.String() + " (context deadline exceeded)\n  " + silenceHint: context.DeadlineExceeded,
		"correct the URL of --store": &net.DNSError{IsNotFound: true}, // not every machine has a DNS to ask
		"is wrong, or has expired":   errors.New(`kubernetes: election "nightly": Unauthorized`),

		// Of several sentinels, one may refuse the password while another does not answer.
		"sentinel_password of the URL": &leaderelection.ConfigurationError{
			Remedy: "set SentinelPassword", Err: errors.Join(errors.New(text.NoSentinel), context.DeadlineExceeded),
		},
	} {
		if got := Explain(err).Error(); !strings.HasSuffix(got, says) {
			t.Errorf("%q does not say %q", got, says)
		}
	}
}
