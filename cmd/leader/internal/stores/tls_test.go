package stores

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
)

// greeter is a server that talks TLS, and hangs up then. Without a config, it talks as a web server does.
type greeter struct {
	address string
	config  atomic.Pointer[tls.Config]
	greeted atomic.Bool // since takes was called
}

// takes has the server trust one CA only, and show a certificate of it.
func (g *greeter) takes(own *redistest.Certificates) {
	config := own.Config()
	config.ClientCAs, config.ClientAuth, config.NextProtos = config.RootCAs, tls.RequireAndVerifyClientCert, []string{"h2", "postgresql"}
	g.config.Store(config)
	g.greeted.Store(false)
}

func startGreeter(t *testing.T, own *redistest.Certificates) *greeter {
	t.Helper()
	g := new(greeter)
	g.takes(own)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	g.address = listener.Addr().String()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				config := g.config.Load()
				if config == nil {
					_, _ = conn.Read(make([]byte, 1000)) // else the answer may be lost
					_, _ = conn.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
					return
				}
				if tls.Server(conn, config).HandshakeContext(t.Context()) == nil && config == g.config.Load() {
					g.greeted.Store(true)
				}
			}()
		}
	}()
	return g
}

// First the files get a new CA and a certificate of it, and then the server does. Later the files
// are gone.
func TestEachConnectionReadsTheFilesOfTLSAgain(t *testing.T) {
	t.Parallel()
	for name, url := range map[string]string{
		"Redis":      "rediss://HOST",
		"Sentinel":   "rediss+sentinel://HOST/main",
		"Cluster":    "rediss+cluster://HOST",
		"etcd":       "etcds://HOST",
		"PostgreSQL": "postgres://HOST/db?sslmode=verify-full&sslnegotiation=direct&sslrootcert=DIR/ca&sslcert=DIR/cert&sslkey=DIR/key",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			former, next, dir := redistest.NewCertificates(t), redistest.NewCertificates(t), t.TempDir()
			files := TLSFiles{CA: filepath.Join(dir, "ca"), Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key")}
			install := func(own *redistest.Certificates) {
				for from, to := range map[string]string{own.CAFile: files.CA, own.Client.CertFile: files.Cert, own.Client.KeyFile: files.Key} {
					text, err := os.ReadFile(from)
					must.Succeed(t, err)
					must.Succeed(t, os.WriteFile(to, text, 0o600))
				}
			}
			install(former)
			server := startGreeter(t, former)
			from := Location{URL: strings.NewReplacer("HOST", server.address, "DIR", dir).Replace(url)}
			if !strings.Contains(url, "DIR") {
				from.TLS = files
			}
			store, err := from.Open()
			must.Succeed(t, err)
			greeted := func(when string) {
				t.Helper()
				await.That(t, "a connection "+when, func() bool {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					_, _ = store.Inspect(ctx, "nightly", 0)
					return server.greeted.Load()
				})
			}
			greeted("at first")
			install(next)
			server.takes(next)
			greeted("with another CA")
			must.Succeed(t, os.RemoveAll(dir))
			server.takes(next)
			greeted("without the files")
			store.Close()
		})
	}
}

// What is wrong with a certificate is named, on every store, with what helps against that. It ends a start,
// unless it passes by itself.
func TestF18CertificatesOnEveryStore(t *testing.T) {
	t.Parallel()
	type words struct{ url, ca, name, certificate string }
	byFlags := func(url string) words { return words{url, "--tls-ca FILE", "--tls-server-name", "--tls-cert FILE"} }
	every := map[string]words{
		"Redis": byFlags("rediss://HOST"), "Sentinel": byFlags("rediss+sentinel://HOST/main"), "Cluster": byFlags("rediss+cluster://HOST"), "etcd": byFlags("etcds://HOST"),
		"etcd with a password": byFlags("etcds://user:secret@HOST"),
		"PostgreSQL":           {"postgres://HOST/db?sslmode=verify-full&sslnegotiation=direct&sslrootcert=CA&sslcert=CERT&sslkey=KEY", "sslrootcert=", "sslmode=verify-ca", "sslcert="},
		"Kubernetes":           {"kubernetes://default?kubeconfig=DIR/kubeconfig", "certificate-authority", "tls-server-name", "client-certificate"},
	}
	own, stranger := redistest.NewCertificates(t), redistest.NewCertificates(t)
	trusted := TLSFiles{CA: own.CAFile, Cert: own.Client.CertFile, Key: own.Client.KeyFile}
	server := func(change func(*x509.Certificate)) *greeter {
		c := *own
		c.Client = own.Issue(rand.Text(), change) // which a greeter shows
		return startGreeter(t, &c)
	}
	plaintext := server(nil)
	plaintext.config.Store(nil)
	for name, test := range map[string]struct {
		server *greeter
		files  TLSFiles
		says   string
		helps  func(words) string
		passes bool
	}{
		"another CA":     {server(nil), TLSFiles{CA: stranger.CAFile, Cert: trusted.Cert, Key: trusted.Key}, "of a CA that the client does not trust", func(w words) string { return w.ca }, false},
		"another name":   {server(func(c *x509.Certificate) { c.IPAddresses = nil }), trusted, "is for another host", func(w words) string { return w.name }, false},
		"expired":        {server(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }), trusted, "has expired", func(words) string { return "renew it" }, false},
		"not valid yet":  {server(func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }), trusted, "not valid yet", func(words) string { return "clock" }, true},
		"no TLS":         {plaintext, trusted, "does not speak TLS", func(words) string { return "port for TLS" }, false},
		"no certificate": {server(nil), TLSFiles{CA: trusted.CA}, "asks for a client certificate", func(w words) string { return w.certificate }, false},
	} {
		for store, its := range every {
			if store == "etcd with a password" && name != "another CA" {
				continue // it takes 5 s
			}
			t.Run(name+" "+store, func(t *testing.T) {
				t.Parallel()
				err := errorOf(t, its.url, test.server.address, test.files)
				for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline) && !strings.Contains(err.Error(), test.says); {
					err = errorOf(t, its.url, test.server.address, test.files) // the end of a connection may overtake the reason
				}
				if text := err.Error(); !strings.Contains(text, test.says) || !strings.Contains(text, test.helps(its)) {
					t.Errorf("%q does not say %q and %q", text, test.says, test.helps(its))
				}
				if _, permanent := errors.AsType[*leaderelection.ConfigurationError](err); permanent == test.passes {
					t.Errorf("it ends a start: %v", permanent)
				}
			})
		}
	}
}

// A Redis and a client that misunderstand each other are both silent, or one hangs up.
func TestF18URLOfAnotherServer(t *testing.T) {
	t.Parallel()
	plain, encrypted := redistest.Start(t).Addr(), redistest.Start(t, redistest.WithTLS()).Addr()
	for url, says := range map[string]string{
		"rediss://" + plain:           "does not speak TLS",
		"redis://" + encrypted:        "expects TLS",
		"postgres://" + plain + "/db": "is Redis: correct the address",
		"etcd://" + plain:             "is Redis: correct the address",
	} {
		t.Run(url, func(t *testing.T) {
			t.Parallel()
			err := errorOf(t, url, "", TLSFiles{})
			for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline) && !strings.Contains(err.Error(), says); {
				err = errorOf(t, url, "", TLSFiles{}) // on a busy machine, it may take longer than a question has
			}
			if !strings.Contains(err.Error(), says) {
				t.Errorf("%q does not say %q", err, says)
			}
		})
	}
}

// errorOf asks a store that has no answer.
func errorOf(t *testing.T, url, host string, files TLSFiles) error {
	t.Helper()
	dir := t.TempDir()
	cluster := fmt.Sprintf("{server: 'https://%s', certificate-authority: '%s'}", host, files.CA)
	user := fmt.Sprintf("{client-certificate: '%s', client-key: '%s'}", files.Cert, files.Key)
	config := fmt.Sprintf("{apiVersion: v1, kind: Config, current-context: x, contexts: [{name: x, context: {cluster: x, user: x}}], clusters: [{name: x, cluster: %s}], users: [{name: x, user: %s}]}", cluster, user)
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "kubeconfig"), []byte(config), 0o600))
	if files.Cert == "" {
		url = strings.Replace(url, "&sslcert=CERT&sslkey=KEY", "", 1)
	}
	from := Location{URL: strings.NewReplacer("HOST", host, "CA", files.CA, "CERT", files.Cert, "KEY", files.Key, "DIR", dir).Replace(url), TLS: files}
	if strings.Contains(url, "=") {
		from.TLS = TLSFiles{}
	}
	return failure(t, from, Timeout)
}

// failure is what people are told of a store that can't be opened, or has no answer.
func failure(t *testing.T, from Location, patience time.Duration) error {
	t.Helper()
	store, err := from.Open()
	if err != nil {
		return err
	}
	defer store.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err = store.Inspect(ctx, "nightly", 0); err == nil {
		t.Fatal("it answers")
	}
	return Explain(err)
}

// PowerShell writes UTF-16 into a file, and Notepad a byte-order mark.
func TestFilesThatWindowsHasSaved(t *testing.T) {
	t.Parallel()
	const text = "-----BEGIN CERTIFICATE-----"
	wide := func(order binary.AppendByteOrder) (saved []byte) {
		for _, unit := range utf16.Encode([]rune("\uFEFF" + text)) {
			saved = order.AppendUint16(saved, unit)
		}
		return saved
	}
	for name, saved := range map[string][]byte{
		"UTF-8": []byte("\uFEFF" + text), "UTF-16": wide(binary.LittleEndian), "UTF-16, big endian": wide(binary.BigEndian),
	} {
		file := filepath.Join(t.TempDir(), "ca.pem")
		must.Succeed(t, os.WriteFile(file, saved, 0o600))
		if read, err := ReadFile("--tls-ca", file); err != nil || string(read) != text {
			t.Errorf("%s: read %q, %v", name, read, err)
		}
	}
}

func TestRunRefusesTLSFilesThatCannotWork(t *testing.T) {
	t.Parallel()
	own, stranger := redistest.NewCertificates(t), redistest.NewCertificates(t)
	missing := filepath.Join(t.TempDir(), "missing.pem")
	for name, test := range map[string]struct {
		url   string
		files TLSFiles
		says  []string
	}{
		"no TLS":              {"redis://127.0.0.1", TLSFiles{CA: own.CAFile}, []string{"--tls-ca", "rediss://"}},
		"no key":              {"", TLSFiles{Cert: own.Client.CertFile}, []string{"--tls-cert", "--tls-key"}},
		"no certificate":      {"", TLSFiles{Key: own.Client.KeyFile}, []string{"--tls-cert", "--tls-key"}},
		"no CA file":          {"", TLSFiles{CA: missing}, []string{"--tls-ca " + missing, "no such file"}},
		"no certificate file": {"", TLSFiles{Cert: missing, Key: own.Client.KeyFile}, []string{"--tls-cert " + missing, "no such file"}},
		"no key file":         {"", TLSFiles{Cert: own.Client.CertFile, Key: missing}, []string{"--tls-key " + missing, "no such file"}},
		"a key as CA":         {"", TLSFiles{CA: own.Client.KeyFile}, []string{"--tls-ca " + own.Client.KeyFile, "no certificate in it"}},
		"another's key":       {"", TLSFiles{Cert: own.Client.CertFile, Key: stranger.Client.KeyFile}, []string{"--tls-cert " + own.Client.CertFile, stranger.Client.KeyFile, "does not match"}},
	} {
		client, err := Location{URL: cmp.Or(test.url, "rediss://127.0.0.1"), TLS: test.files}.OpenRedis()
		if err == nil {
			_ = client.Close()
			t.Errorf("%s: accepted", name)
			continue
		}
		for _, words := range test.says {
			if !strings.Contains(err.Error(), words) || strings.Count(err.Error(), missing) > 1 {
				t.Errorf("%s: %q does not say %q, once", name, err, words)
			}
		}
	}
	must.Succeed(t, (&TLSFiles{}).apply(nil))
}

// go-redis would have the certificates of all nodes of a Cluster be for the first host of the URL.
func TestWhoseNameACertificateMustHave(t *testing.T) {
	t.Parallel()
	own := redistest.NewCertificates(t)
	own.Server = own.Issue("by-address", func(c *x509.Certificate) { c.DNSNames = nil })
	server := redistest.Start(t, redistest.WithCertificates(own))
	_, port, _ := net.SplitHostPort(server.Addr())
	files := TLSFiles{CA: own.CAFile, Cert: own.Client.CertFile, Key: own.Client.KeyFile}
	for name, answers := range map[string]bool{"": false, "127.0.0.1": true, "redis.example": false} {
		files := files
		files.ServerName = name
		client, err := Location{URL: "rediss://localhost:" + port, TLS: files}.OpenRedis()
		must.Succeed(t, err)
		if err := client.Ping(t.Context()).Err(); (err == nil) != answers {
			t.Errorf("with the name %q: %v", name, err)
		}
		_ = client.Close()
	}
	cluster, err := Location{URL: "rediss+cluster://localhost:" + port, TLS: files}.OpenRedis()
	must.Succeed(t, err)
	defer func() { _ = cluster.Close() }()
	conn, err := cluster.(*redis.ClusterClient).Options().Dialer(t.Context(), "tcp", server.Addr())
	must.Succeed(t, err) // of a node that it was told of
	_ = conn.Close()
}
