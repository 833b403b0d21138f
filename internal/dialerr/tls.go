package dialerr

import (
	"fmt"
	"strings"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
)

// Client says where a store's client has what may have to be changed.
type Client struct {
	Store       string
	CAs         string // which it trusts
	Name        string // that it expects in the server's certificate
	Certificate string // its own
	Plaintext   string // how it does without TLS
	Encrypted   string // how it does with TLS; may be empty
	HungUp      string // what may be wrong if the server hangs up without a word
}

// causes are known by their text, since some clients keep nothing else of an error. The first that is in the
// text counts. None of them passes by itself.
var causes = []struct {
	kind                  errkind.Kind
	text, problem, remedy string
}{
	{errkind.UnknownCA, "x509: certificate signed by unknown authority", "the certificate of <store> is of a CA that the client does not trust", "add that CA to <cas>"},
	{errkind.ServerName, "x509: certificate is valid for ", otherName, nameRemedy},
	{errkind.ServerName, "x509: certificate is not valid for any names", otherName, nameRemedy},
	{errkind.ServerName, "x509: cannot validate certificate for ", otherName, nameRemedy}, // an IP address
	{errkind.ServerName, "x509: certificate relies on legacy Common Name", otherName, nameRemedy},
	{errkind.Other, "x509: certificate has expired", "the certificate of <store> has expired", "renew it, or see whether the clock of this machine is right"},
	{errkind.Other, "x509: ", "the certificate of <store> is not valid", "replace it"},
	{errkind.ClientCertificate, "tls: certificate required", "<store> asks for a client certificate", "set <certificate>"},
	{errkind.ClientCertificate, "requires a valid client certificate", "<store> asks for a client certificate", "set <certificate>"}, // PostgreSQL
	{errkind.ClientCertificate, "tls: unknown certificate authority", "<store> does not know the CA of the client's certificate", "set <certificate> to one of a CA that it knows"},
	{errkind.ClientCertificate, "tls: expired certificate", "<store> finds the client's certificate expired", "renew <certificate>, or see whether the clock of <store> is right"},
	{errkind.ClientCertificate, "tls: revoked certificate", "<store> finds the client's certificate revoked", "replace <certificate>"},
	{errkind.ClientCertificate, "tls: unsupported certificate", "<store> refuses the client's certificate", "set <certificate> to one that is for clients"},
	{errkind.ClientCertificate, "tls: bad certificate", "<store> refuses the client's certificate, or asks for one", "set <certificate>, and see in the log of <store> why"},
	{errkind.ClientCertificate, "tls: handshake failure", "<store> refuses the TLS handshake, as it does without a client certificate or a cipher that both know", "set <certificate>, or see in the log of <store> what it misses"},
	{errkind.Other, "tls: protocol version not supported", otherVersion, versionRemedy},
	{errkind.Other, "tls: server selected unsupported protocol version", otherVersion, versionRemedy},
	{errkind.Other, noHandshake, notTLS, notTLSRemedy},
	{errkind.Other, "server gave HTTP response to HTTPS client", notTLS, notTLSRemedy},                             // Kubernetes
	{errkind.Other, refusedTLS, notTLS, notTLSRemedy},                                                              // PostgreSQL, by pgx
	{errkind.Other, "SSL is not enabled on the server", notTLS, notTLSRemedy},                                      // by lib/pq
	{errkind.Other, "TLS requested but server does not support TLS", notTLS, notTLSRemedy},                         // MySQL
	{errkind.Other, "HTTP request to an HTTPS server", "<store> expects TLS", "write https:// instead of http://"}, // Kubernetes
	{errkind.Other, expectsTLS, "the server at the address of <store> expects TLS", "<encrypted>"},
	{errkind.WrongServer, wrongServer + web, isAnother + web, anotherRemedy},
	{errkind.WrongServer, wrongServer + "etcd", isAnother + "etcd", anotherRemedy},
	{errkind.WrongServer, wrongServer + "MySQL", isAnother + "MySQL", anotherRemedy},
	{errkind.WrongServer, wrongServer + "PostgreSQL", isAnother + "PostgreSQL", anotherRemedy},
	{errkind.WrongServer, wrongServer + "Redis", isAnother + "Redis", anotherRemedy},
}

// The errors of Server.finds. They reach Explain through a client library, which may keep only their text.
const (
	expectsTLS  = "the server expects TLS"
	noHandshake = "tls: first record does not look like a TLS handshake" // as crypto/tls says it
	wrongServer = "wrong server: "
)

const (
	refusedTLS    = "server refused TLS connection"
	otherName     = "the certificate of <store> is for another host than the client connects to"
	nameRemedy    = "connect by a name that it is for, or set <name>"
	otherVersion  = "<store> and the client have no version of TLS in common"
	versionRemedy = "have both take TLS 1.2 or newer"
	notTLS        = "the server at the address of <store> does not speak TLS"
	notTLSRemedy  = "use its port for TLS, or <plaintext>"
	isAnother     = "the server at the address of <store> is "
	anotherRemedy = "correct the address"
)

// Explain returns a *contract.ConfigurationError if TLS is why err happened, and trying again can't help. It
// returns any other error as it is, but says of a certificate that it isn't valid yet.
func (c Client) Explain(err error) error {
	if err == nil {
		return nil
	}
	return OfAll(err, c.explain)
}

func (c Client) explain(err error) error {
	text := err.Error()
	if strings.Contains(text, "x509: certificate has expired or is not yet valid") && strings.Contains(text, " is before ") {
		return fmt.Errorf("the certificate of %s is not valid yet, or the clock of this machine is wrong: %w", c.Store, err)
	}
	words := strings.NewReplacer("<store>", c.Store, "<cas>", c.CAs, "<name>", c.Name, "<certificate>", c.Certificate, "<plaintext>", c.Plaintext, "<encrypted>", c.Encrypted)
	for _, known := range causes {
		if strings.Contains(text, known.text) {
			return &contract.ConfigurationError{Problem: words.Replace(known.problem), Remedy: words.Replace(known.remedy), Err: err}
		}
	}
	return err
}

// KindOf returns the kind of a client library's error, if [Client.Explain] knows that error.
func KindOf(err error) errkind.Kind {
	for _, attempt := range append(counting(attemptsIn(err)), err) {
		for _, known := range causes {
			if strings.Contains(attempt.Error(), known.text) {
				return known.kind
			}
		}
	}
	return errkind.Other
}

// Suspect adds to the error of a connection that broke before anything has answered what may be wrong. It may as
// well be an outage, so the outcome stays unknown.
func (c Client) Suspect(err error) error {
	for _, hungUp := range []string{"EOF", "connection reset", "broken pipe"} {
		if err != nil && strings.Contains(err.Error(), hungUp) {
			return fmt.Errorf("%w (nothing has answered there yet: %s)", err, c.HungUp)
		}
	}
	return err
}
