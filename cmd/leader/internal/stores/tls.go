package stores

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"unicode/utf16"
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

// renewed returns config for the next connection, with what the files hold by then.
func (f TLSFiles) renewed(config *tls.Config) func() *tls.Config {
	return renewed(config, func() (*tls.Config, error) {
		next := config.Clone()
		return next, f.apply(next)
	})
}

// renewed reads files again for each new connection, since CAs and certificates are replaced while a
// leader runs for months. If a file is missing or half written at that moment, what was read last still
// counts: the leader must not lose its lease for that.
func renewed[T any](last T, read func() (T, error)) func() T {
	var mu sync.Mutex
	var told string
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		next, err := read()
		if err == nil {
			last, told = next, ""
		} else if told != err.Error() {
			told = err.Error()
			slog.Warn("cannot read the files for TLS again; using what they held before", "error", err)
		}
		return last
	}
}

// largestFile is ten times what people bring: a bundle of all CAs there are.
const largestFile = 4 << 20

// ReadFile reads the file that a flag names as UTF-8 without byte-order marks, also if Windows has saved it in UTF-16,
// as PowerShell does with what a command prints. Its errors name both, once.
// A file without an end, such as /dev/zero, must not take all memory.
func ReadFile(flag, file string) ([]byte, error) {
	text, err := readSome(file)
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err
	}
	if err == nil && len(text) > largestFile {
		err = fmt.Errorf("it has more than %d MB: is it the right file?", largestFile>>20)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", flag, file, err)
	}
	return bytes.ReplaceAll(fromUTF16(text), []byte("\uFEFF"), nil), nil
}

func fromUTF16(text []byte) []byte {
	var order binary.ByteOrder = binary.LittleEndian
	switch {
	case bytes.HasPrefix(text, []byte("\xfe\xff")):
		order = binary.BigEndian
	case !bytes.HasPrefix(text, []byte("\xff\xfe")):
		return text
	}
	units := make([]uint16, len(text)/2)
	for i := range units {
		units[i] = order.Uint16(text[2*i:])
	}
	return []byte(string(utf16.Decode(units)))
}

func readSome(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return io.ReadAll(io.LimitReader(file, largestFile+1))
}
