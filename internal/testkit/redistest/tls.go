package redistest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

// WithTLS makes the server accept only TLS connections with a client certificate from its CA.
func WithTLS() Option {
	return func(s *Server) { WithCertificates(NewCertificates(s.T))(s) }
}

// WithCertificates is like [WithTLS], but uses the given certificates so that servers that connect
// to each other can share them.
func WithCertificates(c *Certificates) Option {
	return func(s *Server) {
		s.tls = c
		s.directives = append(s.directives,
			[]string{"tls-replication", "yes"},
			[]string{"tls-cluster", "yes"},
			[]string{"port", "0"},
			[]string{"tls-port", strconv.Itoa(s.Port)},
			[]string{"tls-ca-cert-file", s.tls.CAFile},
			[]string{"tls-cert-file", s.tls.Server.CertFile},
			[]string{"tls-key-file", s.tls.Server.KeyFile},
			[]string{"tls-auth-clients", "yes"},
		)
	}
}

// Certificates holds a test CA and the certificates that it has issued.
type Certificates struct {
	CAFile         string
	Server, Client KeyPair

	t   testing.TB
	dir string
	ca  *x509.Certificate
	key *ecdsa.PrivateKey
}

// KeyPair is a certificate and its key, as PEM files.
type KeyPair struct{ CertFile, KeyFile string }

// NewCertificates creates a CA, a server certificate for this machine and a client certificate.
func NewCertificates(t testing.TB) *Certificates {
	t.Helper()
	c := &Certificates{t: t, dir: t.TempDir()}
	c.ca = certificate("CA of " + t.Name())
	c.ca.IsCA, c.ca.BasicConstraintsValid = true, true
	c.ca.KeyUsage |= x509.KeyUsageCertSign
	c.CAFile = c.issue("ca", c.ca).CertFile
	c.Server = c.Issue("server", nil)
	c.Client = c.Issue("client", nil)
	return c
}

// Issue issues another server or client certificate for this machine. change can modify it, for
// example to make it expired or valid for another host.
func (c *Certificates) Issue(name string, change func(*x509.Certificate)) KeyPair {
	c.t.Helper()
	template := certificate(name)
	if change != nil {
		change(template)
	}
	return c.issue(name, template)
}

// Config returns a client configuration that presents a certificate and trusts the CA.
func (c *Certificates) Config() *tls.Config {
	c.t.Helper()
	pair, err := tls.LoadX509KeyPair(c.Client.CertFile, c.Client.KeyFile)
	must.Succeed(c.t, err)
	trusted := x509.NewCertPool()
	trusted.AddCert(c.ca)
	return &tls.Config{RootCAs: trusted, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
}

// Certificates returns the certificates of a server that was started with [WithTLS].
func (s *Server) Certificates() *Certificates { return s.tls }

// TLSConfig returns a client configuration that the server accepts, or nil without [WithTLS].
func (s *Server) TLSConfig() *tls.Config {
	s.T.Helper()
	if s.tls == nil {
		return nil
	}
	return s.tls.Config()
}

func certificate(name string) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()),
		Subject:      pkix.Name{CommonName: name},
		NotBefore:    time.Now().Add(-time.Hour),
		NotAfter:     time.Now().Add(24 * time.Hour),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		DNSNames:     []string{"localhost"},
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
	}
}

// issue signs a certificate with the CA's key. The first call creates the CA and self-signs it.
func (c *Certificates) issue(name string, template *x509.Certificate) KeyPair {
	c.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.Succeed(c.t, err)
	if c.key == nil {
		c.key = key
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, c.ca, &key.PublicKey, c.key)
	must.Succeed(c.t, err)
	if template == c.ca {
		c.ca, err = x509.ParseCertificate(signed)
		must.Succeed(c.t, err)
	}
	secret, err := x509.MarshalECPrivateKey(key)
	must.Succeed(c.t, err)

	pair := KeyPair{filepath.Join(c.dir, name+".crt"), filepath.Join(c.dir, name+".key")}
	must.Succeed(c.t, writePEM(pair.CertFile, "CERTIFICATE", signed))
	must.Succeed(c.t, writePEM(pair.KeyFile, "EC PRIVATE KEY", secret))
	return pair
}

func writePEM(file, what string, bytes []byte) error {
	return os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: what, Bytes: bytes}), 0o600)
}
