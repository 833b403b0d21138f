package stores

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/errkind"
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
	silenceHint := advice[errkind.Timeout]
	const told = "not elected within --wait 8s: no answer from the store in time: context deadline exceeded"
	for says, err := range map[string]error{
		told + "\n  " + silenceHint: &exit.Error{Err: errors.New(told)},
		"no answer from the store in time: context deadline exceeded\n  " + silenceHint:                          errkind.NoAnswerError{Err: context.DeadlineExceeded},
		"no answer from the store within " + Timeout.String() + " (context deadline exceeded)\n  " + silenceHint: context.DeadlineExceeded,
		"correct the URL of --store": &net.DNSError{IsNotFound: true}, // not every machine has a DNS to ask
		"is wrong, or has expired":   fmt.Errorf("kubernetes: %w", apierrors.NewUnauthorized("Unauthorized")),

		// Of several sentinels, one may refuse the password while another does not answer.
		"sentinel_password of the URL": &leaderelection.ConfigurationError{
			Remedy: "set SentinelPassword", Err: errors.Join(errors.New(text.NoSentinel+": NOAUTH Authentication required"), context.DeadlineExceeded),
		},
	} {
		if got := Explain(Explain(err)).Error(); !strings.HasSuffix(got, says) || strings.Count(got, "no answer") > 1 {
			t.Errorf("%q does not say %q", got, says)
		}
	}
}

// Our own words may change, and they contain names that users choose.
func TestKindOfIgnoresOurOwnMessage(t *testing.T) {
	const misleading = "Redis refuses the password: permission: connection refused: context deadline exceeded: WRONGPASS"
	for cause, want := range map[error]errkind.Kind{
		errors.New("WRONGPASS invalid username-password pair"):      errkind.Login,
		errors.New("NOPERM this user has no permissions"):           errkind.Permission,
		errors.New("WRONGTYPE key 1 does not hold a record"):        errkind.Other,
		errors.New("x509: certificate signed by unknown authority"): errkind.UnknownCA,
		&pgconn.PgError{Code: "28P01"}:                              errkind.Login,
		&pgconn.PgError{Code: "28000"}:                              errkind.Login,
		&pgconn.PgError{Code: "28000", Message: "no encryption"}:    errkind.Other,
		&pgconn.PgError{Code: "42501"}:                              errkind.Permission,
		&mysql.MySQLError{Number: 1045}:                             errkind.Login,
		&mysql.MySQLError{Number: 1142}:                             errkind.Permission,
		rpctypes.ErrAuthFailed:                                      errkind.Login,
		rpctypes.ErrPermissionDenied:                                errkind.Permission,
		apierrors.NewUnauthorized(""):                               errkind.Login,
		apierrors.NewForbidden(schema.GroupResource{}, "", nil):     errkind.Permission,
	} {
		if got := KindOf(&leaderelection.ConfigurationError{Problem: misleading, Remedy: misleading, Err: cause}); got != want {
			t.Errorf("KindOf(%v) = %d, want %d", cause, got, want)
		}
	}
	if got := KindOf(fmt.Errorf("election %q: %w", misleading, io.EOF)); got != errkind.Other {
		t.Errorf("the name of an election makes an EOF an error of the kind %d", got)
	}
}
