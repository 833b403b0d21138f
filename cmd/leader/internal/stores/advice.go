package stores

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
)

// advice says what a user of the command line can do about each kind of error. The library's own
// remedies name the options of a Go client, which such a user does not have.
var advice = map[errkind.Kind]string{
	errkind.UnknownCA:         "In the command line, that is --tls-ca FILE",
	errkind.ServerName:        "In the command line, that is --tls-server-name NAME",
	errkind.ClientCertificate: "In the command line, that is --tls-cert FILE and --tls-key FILE",
	errkind.WrongServer:       "In the command line, that is the host and port in the URL of --store",
	errkind.NotSentinel:       "In the command line, that is the hosts of a redis+sentinel:// URL; one server has a redis:// URL",
	errkind.NotCluster:        "In the command line, that is a redis:// URL for one server; redis+cluster:// is for a Cluster's nodes",
	errkind.IsCluster:         "In the command line, that is a redis+cluster:// URL, without a database",
	errkind.NoSuchDatabase:    "In the command line, that is the number behind the host in the URL: redis://host:port/0",
	errkind.Login:             loginAdvice,
	errkind.UnusedLogin:       loginAdvice,
	errkind.UnknownHost:       "There is no host of that name: correct the URL of --store",
	errkind.ConnectionRefused: "Nothing listens there: start the store, or correct the host and port in the URL of --store",
	errkind.Timeout:           "A firewall may be in between, or the store may hang. leader doctor tells more",
}

const loginAdvice = "In the command line, that is user:password@ before the host in the URL, or :password@ without a user name; the password may also be in --password-file"

// Advice returns what a user of the command line can do about an error, or "" if that is unknown.
func Advice(err error) string {
	kind := KindOf(err)
	switch usual := advice[kind]; {
	case usual == loginAdvice && strings.Contains(err.Error(), text.NoSentinel):
		return "The sentinels say that. Their login is in the parameters sentinel_username and sentinel_password of the URL"
	case apierrors.IsUnauthorized(err):
		return "The API server refuses the login: the token or certificate in the kubeconfig is wrong, or has expired"
	case kind != errkind.WrongServer && isConfiguredAsInGo(err):
		return ""
	default:
		return usual
	}
}

// isConfiguredAsInGo reports whether the remedy of an error already applies to the command line,
// because it names a part of the URL or of the kubeconfig.
func isConfiguredAsInGo(err error) bool {
	_, hasRemedy := errors.AsType[*contract.ConfigurationError](err)
	_, ofPostgres := errors.AsType[*pgconn.ConnectError](err)
	_, ofMySQL := errors.AsType[*mysql.MySQLError](err)
	_, ofKubernetes := errors.AsType[*url.Error](err)
	return hasRemedy && (ofPostgres || ofMySQL || ofKubernetes)
}

// explainedError is an error of the library, in the terms of the command line.
type explainedError struct {
	err     error
	message string
}

func (e *explainedError) Error() string { return e.message }

func (e *explainedError) Unwrap() error { return e.err }

// Explain rewrites an error of the library for the command line: it names flags instead of Go
// fields, and adds [Advice]. It returns nil for nil.
func Explain(err error) error { return ExplainWithin(Timeout, err) }

// ExplainWithin is [Explain] for a command that waits up to limit for the store.
func ExplainWithin(limit time.Duration, err error) error {
	if _, done := errors.AsType[*explainedError](err); done || err == nil {
		return err
	}
	message := err.Error()
	_, isOwn := errors.AsType[*exit.Error](err) // of the command itself, so already in its terms
	if !isOwn {
		message = text.WithFlags(message)
	}
	if _, said := errors.AsType[errkind.NoAnswerError](err); KindOf(err) == errkind.Timeout && !isOwn && !said {
		when := "in time" // go-redis gave up before the deadline
		if errors.Is(err, context.DeadlineExceeded) {
			when = "within " + limit.String()
		}
		message = fmt.Sprintf("no answer from the store %s (%s)", when, message)
	}
	if advice := Advice(err); advice != "" {
		message += "\n  " + advice
	}
	return &explainedError{err, message}
}

// Unexplained returns the error that was given to [Explain], or else err itself.
func Unexplained(err error) error {
	if explained, ok := errors.AsType[*explainedError](err); ok {
		return explained.err
	}
	return err
}
