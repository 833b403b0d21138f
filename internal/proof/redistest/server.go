// Package redistest gives tests real redis-server processes to mistreat: to
// kill, pause, empty, set back to an old snapshot, and to reach through a network
// that loses, delays or holds what it is given (Proxy).
//
// Everything here belongs to a test: it fails the test when it can't do what it
// was asked, so it must be called from the test's goroutine, and it has ended and
// left nothing behind when the test has.
package redistest

import (
	"context"
	"errors"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/servertest"
)

// patience bounds every wait for a server. A machine busy with other tests may
// need some of it.
const patience = 30 * time.Second

// unhurried is for how long a test's client waits for an answer. By default it asks again after 3 s,
// and a busy machine then executes a command twice.
const unhurried = 10 * time.Second

// Server is a redis-server process of a test's own, on a loopback port that it
// keeps across restarts.
type Server struct {
	*servertest.Server
	busPort    int    // of a node of a Cluster
	sentinel   string // the configuration file of one of Sentinels
	directives [][]string
	password   string
	appendOnly bool
	tls        *Certificates // nil without TLS
}

// Option changes what Start starts.
type Option func(*Server)

// WithAOF has the server write every command to its file before it answers, so that
// it forgets nothing when it is killed. Without, it forgets everything. The kernel
// survives it, so nobody waits for a busy disk.
func WithAOF() Option {
	return func(s *Server) {
		s.appendOnly = true
		WithConfig("appendonly", "yes")(s)
		WithConfig("appendfsync", "no")(s)
	}
}

// WithConfig sets a directive of redis.conf, such as "maxmemory", "1mb", or
// "rename-command", "WAIT", "".
func WithConfig(name string, values ...string) Option {
	return func(s *Server) {
		s.directives = append(s.directives, append([]string{name}, values...))
		switch strings.ToLower(name) {
		case "requirepass":
			s.password = values[0]
		case "cluster-enabled": // by default, the bus has the port above the server's by 10000, which may be another's
			s.busPort = child.FreePort()
			WithConfig("cluster-port", strconv.Itoa(s.busPort))(s)
		}
	}
}

// Start starts a server and returns when it answers. The test fails if
// redis-server isn't installed: one that is skipped would never be missed.
func Start(t testing.TB, opts ...Option) *Server {
	t.Helper()
	s := &Server{Server: servertest.New(t)}
	for _, opt := range opts {
		opt(s)
	}
	s.launch()
	return s
}

// launch starts the process for the first time.
func (s *Server) launch() {
	s.T.Helper()
	program, err := exec.LookPath("redis-server")
	if err != nil {
		s.T.Fatalf("%v: run `make setup`, which installs it", err)
	}
	s.Command = func() *exec.Cmd { return exec.Command(program, s.arguments()...) }
	s.IsReady = s.answers
	must.Succeed(s.T, os.WriteFile(s.usersFile(), nil, 0o600))
	s.RestartEmpty()
}

func (s *Server) answers() bool {
	options := s.Options()
	options.MaxRetries, options.DialerRetries = -1, 1
	client := redis.NewClient(options)
	defer func() { _ = client.Close() }()
	return client.Ping(context.Background()).Err() == nil
}

func (s *Server) arguments() []string {
	directives := append([][]string{
		{"port", strconv.Itoa(s.Port)},
		{"bind", "127.0.0.1"},
		{"dir", s.Data()},
		{"save", ""},
	}, s.directives...) // the last one of a name counts
	if s.password == "" && s.sentinel == "" { // beside a file of users, Redis ignores requirepass
		directives = append(directives, []string{"aclfile", s.usersFile()})
	}
	args := make([]string, 0, 2+2*len(directives))
	if s.sentinel != "" {
		args = append(args, s.sentinel, "--sentinel")
	}
	for _, directive := range directives {
		args = append(append(args, "--"+directive[0]), directive[1:]...)
	}
	return args
}

func (s *Server) usersFile() string { return filepath.Join(s.Dir, "users.acl") }

// URL is what redis.ParseURL and the command line take.
func (s *Server) URL() string {
	address := url.URL{Scheme: "redis", Host: s.Addr()}
	if s.tls != nil {
		address.Scheme = "rediss"
	}
	if s.password != "" {
		address.User = url.UserPassword("", s.password)
	}
	return address.String()
}

// Options are for clients that tests make themselves.
func (s *Server) Options() *redis.Options {
	return &redis.Options{Addr: s.Addr(), Password: s.password, TLSConfig: s.TLSConfig(), ReadTimeout: unhurried, ContextTimeoutEnabled: true}
}

// Client returns a new client of the server, which t closes.
func (s *Server) Client(t testing.TB) *redis.Client {
	t.Helper()
	return newClient(t, s.Options())
}

// RestartKeepingData kills the server, if it still runs, and starts it with all its data. It was
// started WithAOF.
func (s *Server) RestartKeepingData() {
	s.T.Helper()
	if !s.appendOnly {
		s.T.Fatal("redistest: a server without WithAOF keeps no data")
	}
	s.Kill()
	s.Start()
}

// RestartEmpty kills the server and starts it without any data.
func (s *Server) RestartEmpty() {
	s.T.Helper()
	s.Kill()
	must.Succeed(s.T, errors.Join(os.RemoveAll(s.Data()), os.Mkdir(s.Data(), 0o700)))
	s.Start()
}

// SaveSnapshot puts a copy of the server's data aside, for RestartFromSnapshot.
func (s *Server) SaveSnapshot() {
	s.T.Helper()
	s.must("SAVE")
	// Not by Pack: tar fails if a file grows meanwhile.
	must.Succeed(s.T, errors.Join(os.RemoveAll(s.snapshot()), os.CopyFS(s.snapshot(), os.DirFS(s.Data()))))
}

// RestartFromSnapshot kills the server and starts it with the data it had at
// SaveSnapshot.
func (s *Server) RestartFromSnapshot() {
	s.T.Helper()
	s.Kill()
	must.Succeed(s.T, errors.Join(os.RemoveAll(s.Data()), os.CopyFS(s.Data(), os.DirFS(s.snapshot()))))
	s.Start()
}

func (s *Server) snapshot() string { return filepath.Join(s.Dir, "snapshot") }
