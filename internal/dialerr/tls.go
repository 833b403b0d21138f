package dialerr

import (
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
)

// Client names the settings of a store's client library, so that error messages can say what to
// change.
type Client struct {
	Store string // the name of the store, such as "Redis"
	CAs   string // the setting for the trusted CAs
	Name  string // the setting for the name expected in the server's certificate
	// Nameless is extra advice for a server certificate that lists no host names. It can be empty.
	Nameless    string
	Certificate string // the setting for the client certificate
	Plaintext   string // how to turn TLS off
	Encrypted   string // how to turn TLS on; can be empty
	HungUp      string // likely causes if the server closes the connection without replying
}

// cause is a connection error that retrying cannot fix.
type cause struct {
	kind                  errkind.Kind
	text, problem, remedy string
}

// nameless is the cause if the server's certificate lists no hosts, so that no server name matches.
var nameless = cause{
	kind:    errkind.Other,
	text:    "x509: certificate relies on legacy Common Name",
	problem: "the certificate of <store> names no host, and a Common Name does not count",
	remedy:  "the certificate needs a name, so reissue it with the host as a subject alternative name<nameless>",
}

// causes lists the connection errors that retrying cannot fix. They are matched by text, because
// some clients preserve only the text of an error. The first match wins.
var causes = []cause{
	{errkind.UnknownCA, "x509: certificate signed by unknown authority", "the certificate of <store> is signed by a CA that the client does not trust", "add that CA to <cas>"},
	{errkind.ServerName, "x509: certificate is valid for ", nameMismatch, nameRemedy},
	{errkind.ServerName, "x509: certificate is not valid for any names", nameMismatch, nameRemedy + ifNameless},
	{errkind.ServerName, "x509: cannot validate certificate for ", nameMismatch, nameRemedy + ifNameless}, // an IP address
	nameless,
	{errkind.Other, "x509: certificate has expired", "the certificate of <store> has expired", "renew the certificate, or check this machine's clock"},
	{errkind.Other, "x509: ", "the certificate of <store> is not valid", "replace the certificate"},
	{errkind.ClientCertificate, "tls: certificate required", "<store> requires a client certificate", "set <certificate>"},
	{errkind.ClientCertificate, "requires a valid client certificate", "<store> requires a client certificate", "set <certificate>"}, // PostgreSQL
	{errkind.ClientCertificate, "tls: unknown certificate authority", "<store> does not trust the CA of the client's certificate", "set <certificate> to a certificate from a CA that the server trusts"},
	{errkind.ClientCertificate, "tls: expired certificate", "<store> rejected the client's certificate as expired", "renew <certificate>, or check the server's clock"},
	{errkind.ClientCertificate, "tls: revoked certificate", "<store> rejected the client's certificate as revoked", "replace <certificate>"},
	{errkind.ClientCertificate, "tls: unsupported certificate", "<store> rejected the client's certificate", "set <certificate> to a certificate that is valid for client authentication"},
	{errkind.ClientCertificate, "tls: bad certificate", "<store> rejected the client's certificate, or requires one", "set <certificate>, and check the server's log for the reason"},
	{errkind.ClientCertificate, "tls: handshake failure", "<store> rejected the TLS handshake, possibly because it requires a client certificate or has no cipher in common with the client", "set <certificate>, or check the server's log for the reason"},
	{errkind.Other, "tls: protocol version not supported", versionMismatch, versionRemedy},
	{errkind.Other, "tls: server selected unsupported protocol version", versionMismatch, versionRemedy},
	{errkind.Other, noHandshake, notTLS, notTLSRemedy},
	{errkind.Other, "server gave HTTP response to HTTPS client", notTLS, notTLSRemedy},                           // Kubernetes
	{errkind.Other, refusedTLS, notTLS, notTLSRemedy},                                                            // PostgreSQL, through pgx
	{errkind.Other, "SSL is not enabled on the server", notTLS, notTLSRemedy},                                    // PostgreSQL, through lib/pq
	{errkind.Other, "TLS requested but server does not support TLS", notTLS, notTLSRemedy},                       // MySQL
	{errkind.Other, "HTTP request to an HTTPS server", "<store> expects TLS", "use https:// instead of http://"}, // Kubernetes
	{errkind.Other, expectsTLS, "the server at the address of <store> expects TLS", "<encrypted>"},
	{errkind.WrongServer, wrongServer + webServer, wrongServerProblem + webServer, wrongServerRemedy},
	{errkind.WrongServer, wrongServer + "etcd", wrongServerProblem + "etcd", wrongServerRemedy},
	{errkind.WrongServer, wrongServer + "MySQL", wrongServerProblem + "MySQL", wrongServerRemedy},
	{errkind.WrongServer, wrongServer + "PostgreSQL", wrongServerProblem + "PostgreSQL", wrongServerRemedy},
	{errkind.WrongServer, wrongServer + "Redis", wrongServerProblem + "Redis", wrongServerRemedy},
}

// These are the error messages of Server.checkReply. They reach Explain through a client library,
// which might preserve only their text.
const (
	expectsTLS  = "the server expects TLS"
	noHandshake = "tls: first record does not look like a TLS handshake" // the wording of crypto/tls
	wrongServer = "wrong server: "
)

const (
	refusedTLS         = "server refused TLS connection"
	nameMismatch       = "the certificate of <store> is not valid for the host name that the client connects to"
	nameRemedy         = "connect with a name that the certificate covers, or set <name>"
	ifNameless         = ". If the certificate lists no hosts, it needs a name (a subject alternative name)"
	versionMismatch    = "<store> and the client have no TLS version in common"
	versionRemedy      = "enable TLS 1.2 or newer on both sides"
	notTLS             = "the server at the address of <store> does not speak TLS"
	notTLSRemedy       = "use the server's TLS port, or <plaintext>"
	wrongServerProblem = "the server at the address of <store> is "
	wrongServerRemedy  = "correct the address"
)

// Explain converts err to a [*contract.ConfigurationError] if it was caused by a TLS problem or a
// wrong server, which retrying cannot fix. If a certificate is not valid yet, Explain only adds a
// hint to err. It returns any other error unchanged.
func (c Client) Explain(err error) error {
	if err == nil {
		return nil
	}
	return ExplainAttempts(err, c.explain)
}

func (c Client) explain(err error) error {
	text := err.Error()
	if strings.Contains(text, "x509: certificate has expired or is not yet valid") && strings.Contains(text, " is before ") {
		return fmt.Errorf("the certificate of %s is not valid yet, or this machine's clock is wrong: %w", c.Store, err)
	}
	known, ok := causeOf(err)
	if !ok {
		return err
	}
	words := strings.NewReplacer(
		"<store>", c.Store, "<cas>", c.CAs, "<name>", c.Name, "<nameless>", c.Nameless,
		"<certificate>", c.Certificate, "<plaintext>", c.Plaintext, "<encrypted>", c.Encrypted,
	)
	return &contract.ConfigurationError{Problem: words.Replace(known.problem), Remedy: words.Replace(known.remedy), Err: err}
}

func causeOf(err error) (cause, bool) {
	// A certificate that lists no hosts at all needs its own remedy, but the error's text does not
	// identify that case: it says only that the certificate lacks host names, or that it lacks IP
	// addresses. So inspect the certificate. If the client library has preserved only the text, the
	// matching entry in causes adds ifNameless to its remedy, which then covers both cases.
	mismatch, ok := errors.AsType[x509.HostnameError](err)
	if ok && len(mismatch.Certificate.DNSNames) == 0 && len(mismatch.Certificate.IPAddresses) == 0 {
		return nameless, true
	}
	text := err.Error()
	for _, known := range causes {
		if strings.Contains(text, known.text) {
			return known, true
		}
	}
	return cause{}, false
}

// KindOf returns the kind of a client library's error that [Client.Explain] recognizes, and
// [errkind.Other] for any other error.
func KindOf(err error) errkind.Kind {
	for _, attempt := range append(relevantAttempts(attemptsIn(err)), err) {
		if known, ok := causeOf(attempt); ok {
			return known.kind
		}
	}
	return errkind.Other
}

// AddLikelyCauses appends a list of likely causes (c.HungUp) to err if err reports a broken
// connection, and otherwise returns err unchanged. Call it only if the server has never replied.
//
// An ordinary outage can break a connection too, so the result is not a configuration error, and
// callers must still assume that the request may or may not have been executed.
func (c Client) AddLikelyCauses(err error) error {
	for _, hungUp := range []string{"EOF", "connection reset", "broken pipe"} {
		if err != nil && strings.Contains(err.Error(), hungUp) {
			return fmt.Errorf("%w (the server has not replied to any request yet: %s)", err, c.HungUp)
		}
	}
	return err
}
