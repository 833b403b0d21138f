package stores

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/dialerr"
)

// No error here quotes a URL. The parsers of URLs quote what they can't read. If somebody has forgotten to
// escape a character in a password, that is the password.

// RedisVariable is taken for the URL if nothing else gives one.
const RedisVariable = "REDIS_URL"

var errNoStore = errors.New(`no store given: use --store, set LEADER_STORE or ` + RedisVariable + `, or write it into a file (leader help config), for example
  export LEADER_STORE=redis://localhost:6379`)

var errScheme = errors.New("the URL of --store is not valid: it looks like redis://host:port, postgres://…, mysql://…, etcd://… or kubernetes://…")

var (
	errRedisURL = notValid("the Redis URL", `redis://host:port/database, unix:///path/to/socket,
  redis+sentinel://host:port,host:port/master-name/database or redis+cluster://host:port,host:port.
  For TLS, write rediss. A login goes before the first host: user:password@`)
	errPostgresURL = notValid("the URL of PostgreSQL", "postgres://user:password@host:port/database?sslmode=verify-full")
	errMySQLURL    = notValid("the URL of MySQL", "mysql://user:password@host:port/database?tls=true")
	errEtcdURL     = notValid("the URL of etcd", "etcd://user:password@host:port,host:port. For TLS, write etcds")
)

func notValid(what, like string) error {
	return fmt.Errorf(`%s is not valid (it is not shown here, since it may hold a password)
  It looks like %s.
  In a password, write %% as %%25, / as %%2F, : as %%3A, @ as %%40, # as %%23, ? as %%3F and a space as %%20;
  in a parameter, also + as %%2B, & as %%26`, what, like)
}

var errKubernetesURL = errors.New("the URL of Kubernetes is not valid: it looks like kubernetes://NAMESPACE?context=NAME&kubeconfig=FILE, and may end after ://")

// hints say how to do by the command line what the library's remedy does by options. The first one whose
// word is in the remedy counts.
var hints = []struct{ word, hint string }{
	{"RootCAs in", "In the command line, that is --tls-ca FILE"},
	{"ServerName in", "In the command line, that is --tls-server-name NAME"},
	{"Certificates in", "In the command line, that is --tls-cert FILE and --tls-key FILE"},
	{"correct the address", "In the command line, that is the host and port in the URL of --store"},
	{"SentinelAddrs", "In the command line, that is the hosts of a redis+sentinel:// URL; one server has a redis:// URL"},
	{"addresses of a Cluster", "In the command line, that is a redis:// URL for one server; redis+cluster:// is for a Cluster's nodes"},
	{"client of a Cluster", "In the command line, that is a redis+cluster:// URL, without a database"},
	{"set DB in", "In the command line, that is the number behind the host in the URL: redis://host:port/0"},
	{"Password", "In the command line, that is user:password@ before the host in the URL, or :password@ without a user name"},
}

const silenceHint = "A firewall may be in between, or the store may hang. leader doctor tells more"

// Explain adds to an error what the user of the command line can do about it.
func Explain(err error) error { return ExplainWithin(Timeout, err) }

// ExplainWithin is Explain for a command that waits for longer.
func ExplainWithin(limit time.Duration, err error) error {
	switch advice := Advice(err); {
	case advice == "":
		return err
	case advice != silenceHint, strings.Contains(err.Error(), "no answer from the store"):
		return fmt.Errorf("%w\n  %s", err, advice)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no answer from the store within %v (%w)\n  %s", limit, err, advice)
	default: // go-redis gave up sooner
		return fmt.Errorf("no answer from the store in time (%w)\n  %s", err, advice)
	}
}

// Advice is what the user of the command line can do about an error, "" if nobody knows.
func Advice(err error) string {
	var timeout net.Error
	var unknown *net.DNSError
	configuration, isMistake := errors.AsType[*leaderelection.ConfigurationError](err)
	says := func(text string) bool { return err != nil && strings.Contains(err.Error(), text) } // gRPC keeps no more
	switch {
	case isMistake: // first: of several sentinels, one may say what is wrong while another does not answer
		return hintFor(configuration.Remedy, err)
	case says("kubernetes: ") && says(": Unauthorized"):
		return "The API server refuses the login: the token or certificate in the kubeconfig is wrong, or has expired"
	case errors.As(err, &unknown) && unknown.IsNotFound, says("no such host"):
		return "There is no host of that name: correct the URL of --store"
	case dialerr.IsRefused(err), says("connection refused"), says("actively refused"): // the latter on Windows
		return "Nothing listens there: start the store, or correct the host and port in the URL of --store"
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout(), says("context deadline exceeded"):
		return silenceHint
	default:
		return ""
	}
}

func hintFor(remedy string, err error) string {
	if strings.Contains(remedy, "Password") && strings.Contains(err.Error(), text.NoSentinel) {
		return "The sentinels say that. Their login is in the parameters sentinel_username and sentinel_password of the URL"
	}
	for _, known := range hints {
		if strings.Contains(remedy, known.word) {
			return known.hint
		}
	}
	return ""
}
