//go:build linux || darwin

package stores

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
)

// certificateRecorder is a TLS server that records the common name of each client's certificate.
type certificateRecorder struct {
	address string
	names   chan string // "" for a client without a certificate
}

func startCertificateRecorder(t *testing.T, certs *redistest.Certificates) certificateRecorder {
	t.Helper()
	server := startHandshakeServer(t, certs)
	names := make(chan string, 100)
	config := certs.Config()
	config.ClientAuth = tls.RequestClientCert
	config.VerifyConnection = func(state tls.ConnectionState) error {
		name := ""
		if len(state.PeerCertificates) > 0 {
			name = state.PeerCertificates[0].Subject.CommonName
		}
		names <- name
		return nil
	}
	server.config.Store(config)
	return certificateRecorder{address: server.address, names: names}
}

// expect checks which certificate connect presents. The server hangs up after it has recorded it.
func (r certificateRecorder) expect(t *testing.T, when, want string, connect func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	err := connect(ctx)
	if len(r.names) == 0 {
		t.Fatalf("%s: got %v, want a handshake", when, err)
	}
	for len(r.names) > 0 {
		if got := <-r.names; got != want {
			t.Errorf("%s: got the certificate %q, want %q", when, got, want)
		}
	}
}

// openDirectTLS opens a store whose connections wait for their files even if the machine stalls.
func openDirectTLS(t *testing.T, hosts, query string) Postgres {
	t.Helper()
	store, err := Location{URL: directTLSURL(hosts, query), TTL: 40 * await.Timeout}.Open()
	must.Succeed(t, err)
	t.Cleanup(store.Close)
	return store.Listable.(Postgres)
}

func directTLSURL(hosts, query string) string {
	return "postgres://app@" + hosts + "/db?sslnegotiation=direct&connect_timeout=600&" + query
}

// enterHome makes an empty directory the home and the working directory.
func enterHome(t *testing.T) {
	t.Helper()
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(home)
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must.Succeed(t, err)
	return string(text)
}

func writeText(t *testing.T, path, text string) {
	t.Helper()
	must.Succeed(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must.Succeed(t, os.WriteFile(path, []byte(text), 0o600))
}

// installPair copies a certificate to stem.crt, and its key to stem.key.
func installPair(t *testing.T, pair redistest.KeyPair, stem string) {
	t.Helper()
	writeText(t, stem+".crt", readText(t, pair.CertFile))
	writeText(t, stem+".key", readText(t, pair.KeyFile))
}

const defaultStem = ".postgresql/postgresql"

// pgx itself connects too, so that this test fails if a later version looks for the files elsewhere.
func TestPostgresPresentsTheSameCertificateAsPgx(t *testing.T) {
	certs := redistest.NewCertificates(t)
	enterHome(t)
	for name, stem := range map[string]string{"default": defaultStem, "env": "env", "service": "service", "url": "url", "odd": "a+b;c d"} {
		installPair(t, certs.Issue(name, nil), stem)
	}
	writeText(t, ".pg_service.conf", "[jobs]\nsslcert=service.crt\nsslkey=service.key\n[plain]\nuser=app\n")
	writeText(t, "services", "[jobs]\nsslcert=url.crt\nsslkey=encrypted.key\nsslpassword=se+cret\n")
	writeText(t, "key-first.pem", readText(t, "url.key")+readText(t, "url.crt"))
	writeText(t, "key-last.pem", readText(t, "url.crt")+readText(t, "url.key"))
	key, _ := pem.Decode([]byte(readText(t, "url.key")))
	//nolint:staticcheck // pgx supports no other encryption.
	encrypted, err := x509.EncryptPEMBlock(rand.Reader, key.Type, key.Bytes, []byte("se+cret"), x509.PEMCipherAES256)
	must.Succeed(t, err)
	writeText(t, "encrypted.key", string(pem.EncodeToMemory(encrypted)))

	const (
		inURL = "sslcert=url.crt&sslkey=url.key"
		inEnv = "PGSSLCERT=env.crt PGSSLKEY=env.key"
	)
	for name, test := range map[string]struct{ query, env, want string }{
		"default files":              {want: "default"},
		"no home":                    {env: "HOME=", want: ""},
		"variables":                  {env: inEnv, want: "env"},
		"empty variables":            {env: "PGSSLCERT= PGSSLKEY= PGSERVICE=", want: "default"},
		"service":                    {query: "service=jobs", env: inEnv, want: "service"},
		"service without files":      {query: "service=plain", env: inEnv + " PGSERVICE=jobs", want: "env"},
		"service file in the URL":    {query: "service=jobs&servicefile=services", want: "url"},
		"service file in a variable": {env: "PGSERVICE=jobs PGSERVICEFILE=services", want: "url"},
		"URL":                        {query: inURL + "&service=jobs", env: inEnv, want: "url"},
		"repeated parameters":        {query: "sslcert=env.crt&sslkey=env.key&" + inURL, want: "url"},
		"empty parameters":           {query: "sslcert=&sslkey=", env: inEnv, want: ""},
		"special characters":         {query: "ssl%63ert=a+b;c%20d.crt&sslkey= a%2Bb;c%20d.key", want: "odd"},
		"password in the URL":        {query: "sslcert=url.crt&sslkey=encrypted.key&sslpassword=se+cret", want: "url"},
		"password in a variable":     {query: "sslcert=url.crt", env: "PGSSLKEY=encrypted.key PGSSLPASSWORD=se+cret", want: "url"},
		"one file, key first":        {query: "sslcert=key-first.pem&sslkey=key-first.pem", want: "url"},
		"one file, key last":         {query: "sslcert=key-last.pem&sslkey=key-last.pem", want: "url"},
		"required":                   {query: inURL + "&sslcertmode=require", want: "url"},
		"disabled":                   {query: "sslcert=missing&sslkey=missing&sslcertmode=disable", want: ""},
	} {
		t.Run(name, func(t *testing.T) {
			for variable := range strings.FieldsSeq(test.env) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			server := startCertificateRecorder(t, certs)
			server.expect(t, "from leader", test.want, openDirectTLS(t, server.address, test.query).DB.PingContext)
			server.expect(t, "from pgx", test.want, func(ctx context.Context) error {
				_, err := pgconn.Connect(ctx, directTLSURL(server.address, test.query))
				return err
			})
		})
	}
}

func TestPostgresKeepsItsCertificateDuringARotation(t *testing.T) {
	certs := redistest.NewCertificates(t)
	first := certs.Issue("first", nil)
	second := certs.Issue("second", nil)
	const inURL = "sslcert=own.crt&sslkey=own.key"
	for name, test := range map[string]struct{ stem, query, otherHost string }{
		"named files":   {stem: "own", query: inURL},
		"default files": {stem: defaultStem},
		"second host":   {stem: "own", query: inURL, otherHost: fmt.Sprint("127.0.0.1:", servertest.FreePort(), ",")},
	} {
		t.Run(name, func(t *testing.T) {
			enterHome(t)
			installPair(t, first, test.stem)
			server := startCertificateRecorder(t, certs)
			connect := openDirectTLS(t, test.otherHost+server.address, test.query).DB.PingContext

			must.Succeed(t, os.Remove(test.stem+".key"))
			server.expect(t, "without a key at the first connection", "first", connect)
			key := readText(t, second.KeyFile)
			writeText(t, test.stem+".key", key[:len(key)/2])
			server.expect(t, "with half of the new key", "first", connect)
			writeText(t, test.stem+".key", key)
			server.expect(t, "with only the new key", "first", connect)
			cert := readText(t, second.CertFile)
			writeText(t, test.stem+".crt", cert[:len(cert)/2])
			server.expect(t, "with half of the new certificate", "first", connect)
			writeText(t, test.stem+".crt", cert)
			server.expect(t, "after the rotation", "second", connect)
			must.Succeed(t, os.Remove(test.stem+".crt"))
			server.expect(t, "without a certificate", "second", connect)
		})
	}
}

func TestPostgresDropsACertificateThatStaysRemoved(t *testing.T) {
	pair := redistest.NewCertificates(t).Client
	enterHome(t)
	synctest.Test(t, func(t *testing.T) {
		const address = "postgres://app@127.0.0.1:1/db"
		previous, err := parsePostgresConfig(address)
		must.Succeed(t, err)
		var keeper certificateKeeper
		expect := func(when string, want int) {
			t.Helper()
			current, err := parsePostgresConfig(address)
			must.Succeed(t, err)
			keeper.keep(current, previous)
			previous = current
			if got := len(current.TLSConfig.Certificates); got != want {
				t.Errorf("%s: got %d certificates, want %d", when, got, want)
			}
		}
		for range 2 {
			installPair(t, pair, defaultStem)
			expect("with the files", 1)
			time.Sleep(time.Hour)
			must.Succeed(t, os.Remove(defaultStem+".crt"))
			expect("right after the removal", 1)
			time.Sleep(rotationTime / 2)
			expect("during a slow rotation", 1)
			time.Sleep(rotationTime / 2)
			expect("long after the removal", 0)
		}
	})
}

// Deployment tools often make the working directory a symbolic link to the current release.
func TestPostgresFindsItsCertificateAboveASymbolicLink(t *testing.T) {
	certs := redistest.NewCertificates(t)
	dir := t.TempDir()
	installPair(t, certs.Issue("shared", nil), dir+"/releases/shared")
	must.Succeed(t, os.Mkdir(dir+"/releases/1", 0o700))
	must.Succeed(t, os.Symlink("releases/1", dir+"/current"))
	t.Chdir(dir + "/current")
	server := startCertificateRecorder(t, certs)
	store := openDirectTLS(t, server.address, "sslcert=../shared.crt&sslkey=../shared.key")
	server.expect(t, "with relative paths", "shared", store.DB.PingContext)
}

func TestPostgresRefusesACertificateThatCannotWork(t *testing.T) {
	certs := redistest.NewCertificates(t)
	for _, test := range []struct{ cert, key, want string }{
		{cert: certs.Client.CertFile, want: "only one"},
		{key: certs.Client.KeyFile, want: "only one"},
		{cert: certs.Client.CertFile, key: "missing.key", want: "missing.key"},
		{cert: certs.Client.CertFile, key: certs.Server.KeyFile, want: "does not match"},
	} {
		t.Setenv("PGSSLCERT", test.cert)
		t.Setenv("PGSSLKEY", test.key)
		_, err := Location{URL: "postgres://app:secret@127.0.0.1:1/db"}.Open()
		if got := fmt.Sprint(err); !strings.Contains(got, test.want) || strings.Contains(got, "secret") {
			t.Errorf("with %q and %q: got %q, want %q and no password", test.cert, test.key, got, test.want)
		}
		if strings.Contains(fmt.Sprint(err), "Windows") {
			t.Errorf("with %q and %q: got %q, want no advice on the encoding", test.cert, test.key, err)
		}
	}
}

func TestPostgresExplainsACertificateThatWindowsHasSaved(t *testing.T) {
	certs := redistest.NewCertificates(t)
	text, err := os.ReadFile(certs.Client.CertFile)
	must.Succeed(t, err)
	path := t.TempDir() + "/client.crt"
	must.Succeed(t, os.WriteFile(path, append([]byte("\uFEFF"), text...), 0o600))
	t.Setenv("PGSSLCERT", path) // files in the URL have their own diagnosis
	t.Setenv("PGSSLKEY", certs.Client.KeyFile)
	_, err = Location{URL: "postgres://app@127.0.0.1:1/db"}.Open()
	if !strings.Contains(fmt.Sprint(err), "byte-order mark") {
		t.Errorf("got %v, want advice on the byte-order mark", err)
	}
}

func TestPostgresNeedsNoCertificateFilesWithoutTLS(t *testing.T) {
	t.Parallel()
	for _, query := range []string{"sslmode=disable", "host=/none"} {
		store, err := Location{URL: "postgres://app@127.0.0.1:1/db?sslcert=missing&sslkey=missing&" + query}.Open()
		must.Succeed(t, err)
		store.Close()
	}
}
