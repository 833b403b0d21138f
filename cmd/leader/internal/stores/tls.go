package stores

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
)

// TLSFiles are what a URL has no place for: the flags --tls-ca, --tls-cert, --tls-key and --tls-server-name.
type TLSFiles struct{ CA, Cert, Key, ServerName string }

// apply has a client use the files. config is nil if the client doesn't use TLS.
func (f TLSFiles) apply(config *tls.Config) error {
	return f.applyAs(TLSFiles{CA: "--tls-ca", Cert: "--tls-cert", Key: "--tls-key"}, config)
}

// applyAs is apply for files that the user has given under other names, which errors then use.
func (f TLSFiles) applyAs(names TLSFiles, config *tls.Config) error {
	if f == (TLSFiles{}) {
		return nil
	}
	if config == nil {
		return errors.New("--tls-ca, --tls-cert, --tls-key and --tls-server-name are for TLS: give a rediss:// or etcds:// URL, or one of MySQL with tls=true")
	}
	if f.ServerName != "" {
		config.ServerName = f.ServerName
	}
	if (f.Cert == "") != (f.Key == "") {
		return fmt.Errorf("%s and %s belong together: give both or neither", names.Cert, names.Key)
	}
	if f.CA != "" {
		text, err := ReadFile(names.CA, f.CA)
		if err != nil {
			return err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(text) {
			return fmt.Errorf("%s %s: there is no certificate in it (as PEM: -----BEGIN CERTIFICATE-----)", names.CA, f.CA)
		}
	}
	if f.Cert == "" {
		return nil
	}
	pair, err := f.certificate(names)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair, nil }
	return err
}

func (f TLSFiles) certificate(names TLSFiles) (*tls.Certificate, error) {
	cert, err := ReadFile(names.Cert, f.Cert)
	if err != nil {
		return nil, err
	}
	key, err := ReadFile(names.Key, f.Key)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil && bytes.Contains(key, []byte("ENCRYPTED")) {
		return nil, fmt.Errorf("%s %s: it has a passphrase, which nobody could type in: remove it with openssl pkey -in %[2]s -out NEW", names.Key, f.Key)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s, %s %s: %w", names.Cert, f.Cert, names.Key, f.Key, err)
	}
	return &pair, nil
}

// renewed returns a function that builds config for the next connection from the current files.
func (f TLSFiles) renewed(config *tls.Config) func() *tls.Config {
	last := &lastGood[*tls.Config]{value: config}
	return func() *tls.Config {
		return last.reload(func(*tls.Config) (*tls.Config, error) {
			next := config.Clone()
			return next, f.apply(next)
		})
	}
}
