package stores

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

// serverCertificates holds good and bad certificates for a server at 127.0.0.1 that is named db.test.
type serverCertificates struct {
	leaves       map[string]tls.Certificate
	caFile       string
	appendedFile string // the CA, a zero byte as in MySQL's ca.pem, and the other CA
}

func newServerCertificates(t *testing.T) serverCertificates {
	t.Helper()
	newKey := func() crypto.Signer {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		must.Succeed(t, err)
		return key
	}
	authority := func(name string, parent *tls.Certificate, key crypto.Signer, domains ...string) *tls.Certificate {
		template := x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, PermittedDNSDomains: domains}
		return new(issue(t, parent, key, template))
	}
	leaf := func(parent *tls.Certificate, template x509.Certificate) tls.Certificate {
		template.Subject.CommonName = cmp.Or(template.Subject.CommonName, "db.test")
		return issue(t, parent, newKey(), template)
	}
	weakKey, err := rsa.GenerateKey(rand.Reader, 1024)
	must.Succeed(t, err)
	ca := authority("CA", nil, newKey())
	other := authority("other CA", nil, newKey())
	constrained := authority("constrained CA", ca, newKey(), "else.test")

	addresses := []net.IP{net.IPv4(127, 0, 0, 1)}
	names := []string{"localhost", "db.test"}
	named := x509.Certificate{IPAddresses: addresses, DNSNames: names}
	forClients := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	past := time.Now().Add(-time.Minute)
	leaves := map[string]tls.Certificate{
		"right":       leaf(authority("intermediate CA", ca, newKey()), named),
		"weak-ca":     leaf(authority("weak CA", ca, weakKey), named),
		"constrained": leaf(constrained, named),
		"other-ca":    leaf(other, named),
		"client":      leaf(ca, x509.Certificate{IPAddresses: addresses, DNSNames: names, ExtKeyUsage: forClients}),
		"expired":     leaf(ca, x509.Certificate{IPAddresses: addresses, DNSNames: names, NotAfter: past}),

		"address":    leaf(ca, x509.Certificate{IPAddresses: addresses}),
		"localhost":  leaf(ca, x509.Certificate{DNSNames: []string{"localhost"}}),
		"name":       leaf(ca, x509.Certificate{DNSNames: []string{"db.test"}}),
		"other-name": leaf(ca, x509.Certificate{DNSNames: []string{"else.test"}}),
		"uri":        leaf(ca, x509.Certificate{URIs: []*url.URL{{Scheme: "spiffe", Host: "test", Path: "/web"}}}),
		"email":      leaf(ca, x509.Certificate{EmailAddresses: []string{"web@else.test"}}),

		"common-name":             leaf(ca, x509.Certificate{}),
		"other-common-name":       leaf(ca, x509.Certificate{Subject: pkix.Name{CommonName: "web"}}),
		"constrained-common-name": leaf(constrained, x509.Certificate{}),
		"nameless-other-ca":       leaf(other, x509.Certificate{}),
		"nameless-client":         leaf(ca, x509.Certificate{ExtKeyUsage: forClients}),
		"nameless-expired":        leaf(ca, x509.Certificate{NotAfter: past}),
	}

	encode := func(c *tls.Certificate) []byte {
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw})
	}
	dir := t.TempDir()
	c := serverCertificates{leaves: leaves, caFile: filepath.Join(dir, "ca.pem"), appendedFile: filepath.Join(dir, "appended.pem")}
	must.Succeed(t, os.WriteFile(c.caFile, encode(ca), 0o600))
	must.Succeed(t, os.WriteFile(c.appendedFile, slices.Concat(encode(ca), []byte{0}, encode(other)), 0o600))
	return c
}

// issue returns a certificate with its chain. Without a parent, the certificate is self-signed.
func issue(t *testing.T, parent *tls.Certificate, key crypto.Signer, template x509.Certificate) tls.Certificate {
	t.Helper()
	template.NotBefore = time.Now().Add(-time.Hour)
	template.NotAfter = cmp.Or(template.NotAfter, time.Now().Add(time.Hour))
	parent = cmp.Or(parent, &tls.Certificate{Leaf: &template, PrivateKey: key})
	signed, err := x509.CreateCertificate(rand.Reader, &template, parent.Leaf, key.Public(), parent.PrivateKey)
	must.Succeed(t, err)
	parsed, err := x509.ParseCertificate(signed)
	must.Succeed(t, err)
	return tls.Certificate{Certificate: append([][]byte{signed}, parent.Certificate...), PrivateKey: key, Leaf: parsed}
}
