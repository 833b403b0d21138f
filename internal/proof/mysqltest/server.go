//go:build unix

// Package mysqltest gives tests real servers of MariaDB or MySQL to mistreat: to kill, to freeze, and to give
// older data. It needs no driver, so that the users of the library inherit none.
package mysqltest

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/proof/must"
)

// Server is a server on a loopback port, which it keeps across restarts. What it writes is not forced to
// disk: it survives the server's death, but not the machine's. The user root needs no password.
type Server struct {
	testing.TB
	child.Server
	program  string
	dir      string
	port     int
	settings []string
}

// Start starts a server, and returns when it answers. The settings are options, such as --read-only. The test
// is skipped where there is no server.
func Start(t testing.TB, settings ...string) *Server {
	t.Helper()
	program, err := exec.LookPath("mysqld") // MariaDB's has this name, too
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/mysqld") // an ordinary user's PATH may lack that
	}
	if err != nil {
		t.Skip("SKIPPED, NOT TESTED: there is no server of MariaDB or MySQL: run `make setup`, which installs one")
	}
	if program, err = filepath.EvalSymlinks(program); err != nil { // it finds its files from there
		t.Fatal(err)
	}
	s := newServer(t, program, settings)
	s.initialize()
	s.Restart()
	return s
}

// newServer prepares one without data.
func newServer(t testing.TB, program string, settings []string) *Server {
	t.Helper()
	s := &Server{TB: t, program: program, dir: child.Dir(t), port: child.FreePort(), settings: settings}
	s.Command, s.IsReady, s.LogFile = s.command, s.saysHello, filepath.Join(s.dir, "log")
	t.Cleanup(s.Kill)
	return s
}

// initial is the data of a new server, as a tar archive: to make it takes seconds of a processor.
var initial struct {
	sync.Mutex
	data []byte
}

func (s *Server) initialize() {
	s.Helper()
	initial.Lock()
	defer initial.Unlock()
	if initial.data != nil {
		s.run(initial.data, "tar", "-xf", "-", "-C", s.dir)
		return
	}
	must.Succeed(s.TB, os.Mkdir(s.data(), 0o700))
	// MariaDB comes with statements that make its own tables; MySQL knows them.
	tables := []byte("CREATE DATABASE mysql;\nUSE mysql;\nSET @auth_root_socket=NULL;\n")
	isMariaDB := false
	for _, part := range []string{"system_tables", "performance_tables", "system_tables_data"} {
		files, _ := filepath.Glob(filepath.Join(s.base(), "share", "m*", "m*_"+part+".sql"))
		for _, file := range files {
			text, err := os.ReadFile(file)
			must.Succeed(s.TB, err)
			tables, isMariaDB = append(tables, text...), true
		}
	}
	if isMariaDB {
		s.run(tables, s.program, s.options("--bootstrap")...)
	} else {
		s.run(nil, s.program, s.options("--initialize-insecure")...)
	}
	initial.data = s.run(nil, "tar", "-cf", "-", "-C", s.dir, "data")
}

func (s *Server) options(more ...string) []string {
	options := []string{
		"--no-defaults", "--basedir=" + s.base(), "--datadir=" + s.data(), "--secure-file-priv=", "--innodb-flush-log-at-trx-commit=2",
		"--innodb-buffer-pool-size=32M", "--skip-log-bin",
		"--tmpdir=" + s.dir, // at its start, a server deletes the temporary tables that it finds, also another's
	}
	if os.Geteuid() == 0 {
		options = append(options, "--user=root")
	}
	return append(options, more...)
}

// base is the folder in which the program's is.
func (s *Server) base() string { return filepath.Dir(filepath.Dir(s.program)) }
func (s *Server) data() string { return filepath.Join(s.dir, "data") }

// run runs a program to its end, and returns what it prints.
func (s *Server) run(input []byte, program string, args ...string) []byte {
	s.Helper()
	command := exec.Command(program, args...)
	var complaints bytes.Buffer
	command.Stdin, command.Stderr = bytes.NewReader(input), &complaints
	output, err := command.Output()
	if err != nil {
		s.Fatalf("%v: %v: %s", command, err, complaints.Bytes())
	}
	return output
}

// Addr is host:port.
func (s *Server) Addr() string { return "127.0.0.1:" + strconv.Itoa(s.port) }

// Restart starts the server with the data that it has. If it runs, it is killed before.
func (s *Server) Restart() {
	s.Helper()
	s.Kill()
	must.Succeed(s.TB, s.Start())
	time.Sleep(time.Until(time.Unix(time.Now().Unix()+1, 0))) // before, nobody can tell it from the last one
}

func (s *Server) command() (*exec.Cmd, error) {
	options := s.options("--bind-address=127.0.0.1", "--port="+strconv.Itoa(s.port), "--socket="+filepath.Join(s.dir, "s"),
		"--pid-file="+filepath.Join(s.dir, "pid"), "--loose-mysqlx=OFF")
	return exec.Command(s.program, append(options, s.settings...)...), nil
}

func (s *Server) saysHello() bool {
	conn, err := net.Dial("tcp", s.Addr())
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	_, err = conn.Read(make([]byte, 1))
	return err == nil
}

// Copy copies the server's data, as it is after a crash, and returns what starts the server with that again.
func (s *Server) Copy() (restore func()) {
	s.Helper()
	data := s.copied()
	return func() {
		s.Helper()
		s.Kill()
		must.Succeed(s.TB, os.RemoveAll(s.data()))
		s.run(data, "tar", "-xf", "-", "-C", s.dir)
		s.Restart()
	}
}

func (s *Server) copied() []byte {
	s.Helper()
	s.Kill()
	data := s.run(nil, "tar", "-cf", "-", "--exclude=auto.cnf", "-C", s.dir, "data") // MySQL's UUID: no replica may have the same
	s.Restart()
	return data
}

// Backup does so, and returns what starts another server.
func (s *Server) Backup() (start func(settings ...string) *Server) {
	s.Helper()
	data := s.copied()
	return func(settings ...string) *Server {
		s.Helper()
		b := newServer(s.TB, s.program, slices.Concat(s.settings, settings))
		b.run(data, "tar", "-xf", "-", "-C", b.dir)
		b.Restart()
		return b
	}
}
