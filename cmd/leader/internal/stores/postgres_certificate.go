package stores

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5"
)

// parsePostgresConfig is like [pgx.ParseConfig], but the result holds the client certificate in
// memory. pgx alone would read its files during each handshake, which fails while they are being
// replaced, and blocks if their volume hangs. The errors do not reveal the password.
func parsePostgresConfig(address string) (*pgx.ConnConfig, error) {
	config, err := pgx.ParseConfig(address)
	if err != nil {
		return nil, explainParseError(address, err)
	}
	if config.SSLCertMode == "disable" || len(postgresTLSConfigs(config)) == 0 {
		return config, nil // the files need not exist
	}
	certificates, err := loadPostgresCertificates(address)
	if err != nil {
		return nil, fmt.Errorf("cannot load the PostgreSQL client certificate: %w", err)
	}
	for _, tlsConfig := range postgresTLSConfigs(config) {
		tlsConfig.Certificates = certificates
	}
	return config, nil
}

// keepClientCertificate gives current the client certificate of previous, unless it has its own.
// pgx reports no error while the files are missing from their default directory.
func keepClientCertificate(current, previous *pgx.ConnConfig) {
	previousTLS := postgresTLSConfigs(previous)
	if len(previousTLS) == 0 {
		return
	}
	for _, tlsConfig := range postgresTLSConfigs(current) {
		if tlsConfig.Certificates == nil {
			tlsConfig.Certificates = previousTLS[0].Certificates
		}
	}
}

// postgresTLSConfigs returns the TLS config of each connection attempt that uses TLS.
func postgresTLSConfigs(config *pgx.ConnConfig) (configs []*tls.Config) {
	if config.TLSConfig != nil {
		configs = append(configs, config.TLSConfig)
	}
	for _, fallback := range config.Fallbacks {
		if fallback.TLSConfig != nil {
			configs = append(configs, fallback.TLSConfig)
		}
	}
	return configs
}

// loadPostgresCertificates returns the one client certificate that applies to a URL, or nil.
func loadPostgresCertificates(address string) ([]tls.Certificate, error) {
	settings, err := postgresCertificateSettings(address)
	if err != nil || settings["sslcert"] == "" {
		return nil, err
	}
	cert, err := os.ReadFile(settings["sslcert"])
	if err != nil {
		return nil, err
	}
	key, err := readPostgresKey(settings["sslkey"], settings["sslpassword"])
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	return []tls.Certificate{pair}, nil
}

// readPostgresKey returns the PEM text of a private key, and decrypts it if necessary.
//
//nolint:staticcheck // This deprecated encryption is the only one that pgx supports for sslpassword.
func readPostgresKey(path, password string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil || !x509.IsEncryptedPEMBlock(block) {
		return text, nil
	}
	key, err := x509.DecryptPEMBlock(block, []byte(password))
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), nil
}
