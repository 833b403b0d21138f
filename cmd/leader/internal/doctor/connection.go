package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/dialerr"
	"example.com/leaderelection/internal/redisregister"
)

// reachable finds the server that has the election's keys. If it fails, nothing more can be asked.
func reachable(ctx context.Context, e *target, r *Result) {
	err := e.find(ctx)
	if err == nil {
		err = e.dial(ctx)
	}
	if err == nil {
		err = e.node.Ping(ctx).Err()
	}
	known := refusalOf(err)
	switch {
	case err == nil || noPing.MatchString(err.Error()): // which is an answer too
		r.note("%s answers", addressOf(e.to))
		if known != nil { // PING tells it also to a user who may not write
			e.played.err = err
		}
		return
	case known != nil:
		r.because(Fail, known.cause)
	default:
		r.fail(e.unreachable(err))
	}
	e.inspectErr = err
}

// ping has Redis send a message back.
func (e *target) ping(message string) func(context.Context) error {
	return func(ctx context.Context) error { return e.node.Do(ctx, "PING", message).Err() }
}

// find finds the server that has the election's keys.
func (e *target) find(ctx context.Context) (err error) {
	if cluster, ok := e.Client.(*redis.ClusterClient); ok {
		e.node, err = cluster.MasterForKey(ctx, e.names.Lock)
		return err
	}
	e.node = e.Client.(*redis.Client) // package stores makes no others
	return nil
}

func addressOf(addr net.Addr) string {
	if addr.Network() == "unix" {
		return "the socket " + addr.String()
	}
	return addr.String()
}

// noPing finds the answers of a Redis that refuses PING, and may permit what elections need.
var noPing = regexp.MustCompile("^(NOPERM|MISCONF|BUSY|READONLY|(?i:ERR unknown command .ping))")

const sentinelRemedy = "see that the Sentinels run, and know the primary by that name (SENTINEL MASTERS), and correct their addresses"

// unreachable says why nothing can be asked, and what to do.
func (e *target) unreachable(err error) (found, remedy string) {
	err = redisregister.Classify(err)
	configuration, isMistake := errors.AsType[*leaderelection.ConfigurationError](err)
	switch text := err.Error(); {
	case strings.Contains(strings.ToLower(text), "unknown command 'auth'"):
		return "Redis has no AUTH, and the client sends a password", "leave user:password@ out of the URL"
	case isMistake:
		return configuration.Problem, strings.TrimSuffix(configuration.Remedy+". "+stores.Advice(err), ". ")
	case strings.Contains(text, "all sentinels"):
		return text, sentinelRemedy
	case errors.Is(err, syscall.ENOENT):
		return reason(err), "there is no such socket: start Redis, or correct the path (unixsocket in redis.conf)"
	case errors.Is(err, io.EOF), dialerr.IsHungUp(err): // which may overtake the reason
		return "the connection was closed without an answer", "if Redis expects TLS, use a rediss:// URL; if it asks for a client certificate (tls-auth-clients), give --tls-cert and --tls-key; if it has no connection left, raise maxclients; else look into its log"
	case strings.HasPrefix(text, "redis: can't parse"), strings.HasPrefix(text, "redis: invalid"):
		return "something else than Redis answers: " + text, "correct the host and port in the URL"
	case strings.HasPrefix(text, "LOADING"):
		return "Redis is loading its data", "wait until it has: leaders and candidates do"
	case strings.HasPrefix(text, "CLUSTERDOWN"):
		return reason(err), "see that a primary is there: elections go on once it is"
	case isLate(err) && e.Sentinel != nil:
		return fmt.Sprintf("no primary answers within %v: no Sentinel answers, or none knows it, or it is not there", 2*e.patience), sentinelRemedy
	case isLate(err):
		return fmt.Sprintf("no answer within %v: the packets vanish, the server hangs, or it speaks TLS while the client doesn't, or the other way round", 2*e.patience),
			"see whether a firewall is in between, whether the host and port in the URL are right, and whether it is to be rediss://"
	default:
		return reason(err), cmp.Or(stores.Advice(err), "see in Redis's log why")
	}
}

// soon is how long before its end a certificate is worth a warning.
const soon = 14 * 24 * time.Hour

// encryption looks at how the client is connected.
func encryption(_ context.Context, e *target, r *Result) {
	switch {
	case e.tls != nil:
		r.note("used (%s)", tls.VersionName(e.tls.Version))
		for i, certificate := range e.tls.PeerCertificates {
			whose := "Redis's certificate"
			if i > 0 {
				whose = "that of its CA " + certificate.Subject.CommonName
			}
			ends(r, whose, certificate, time.Now())
		}
		ownCertificate(r, e.node.Options().TLSConfig)
	case staysHere(e.to):
		r.note("not used, and not needed: %s is on this machine", addressOf(e.to))
	default:
		r.warn("not used: who listens on the way to "+addressOf(e.to)+" reads the password, and can take a lease away", "use a rediss:// URL (tls-port in redis.conf)")
	}
}

// ownCertificate looks at what the client shows, and whether it looks at Redis's.
func ownCertificate(r *Result, config *tls.Config) {
	if config.GetClientCertificate != nil {
		if pair, err := config.GetClientCertificate(new(tls.CertificateRequestInfo)); err == nil {
			ends(r, "the client's certificate", pair.Leaf, time.Now())
		}
	}
	if config.InsecureSkipVerify {
		r.warn("the client doesn't check whose certificate it is (skip_verify)", "give --tls-ca instead, so that nobody else can pass for Redis")
	}
}

// ends warns before a certificate does.
func ends(r *Result, whose string, certificate *x509.Certificate, now time.Time) {
	const day = 24 * time.Hour
	said := fmt.Sprintf("%s ends on %s", whose, certificate.NotAfter.UTC().Format(time.DateOnly))
	left := certificate.NotAfter.Sub(now)
	switch {
	case left > soon:
		r.note("%s", said)
		return
	case left > 2*day:
		said += fmt.Sprintf(", in %d days", left/day)
	default:
		said += fmt.Sprintf(", in %d hours", left/time.Hour)
	}
	r.warn(said, "renew it: no connection is made after its end, and terms end with theirs")
}

func staysHere(addr net.Addr) bool {
	tcp, ok := addr.(*net.TCPAddr)
	return addr != nil && addr.Network() == "unix" || ok && tcp.IP.IsLoopback()
}
