package redistest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// AsInstalled gives a server the configuration of a fresh installation: a redis.conf, snapshots, no
// append-only file, and only the default user.
func AsInstalled(s *Server) {
	WithConfigFile()(s)
	WithConfig("save", "3600", "1", "300", "100", "60", "10000")(s)
}

// WithInclude puts lines in a second config file, which the command line includes. The option implies
// [WithConfigFile].
func WithInclude(lines ...string) Option {
	return func(s *Server) {
		WithConfigFile()(s)
		s.include = filepath.Join(s.Dir, "included.conf")
		must.Succeed(s.T, os.WriteFile(s.include, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	}
}

// RemoveFromConfigFile removes the lines that start with prefix from the server's redis.conf.
func (s *Server) RemoveFromConfigFile(prefix string) {
	s.T.Helper()
	text, err := os.ReadFile(s.configFile)
	must.Succeed(s.T, err)
	lines := strings.Split(string(text), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, prefix) })
	must.Succeed(s.T, os.WriteFile(s.configFile, []byte(strings.Join(lines, "\n")), 0o600))
}

// Configure changes a setting both on the running server and for its later starts.
func (s *Server) Configure(name, value string) {
	s.T.Helper()
	s.must("CONFIG", "SET", name, value)
	if s.configFile == "" {
		s.directives = append(s.directives, []string{name, value})
		return
	}
	s.EditConfigFile(name + " " + value)
}

// EditConfigFile appends a line to the server's redis.conf, without telling the running server.
func (s *Server) EditConfigFile(line string) {
	s.T.Helper()
	text, err := os.ReadFile(s.configFile)
	must.Succeed(s.T, err)
	must.Succeed(s.T, os.WriteFile(s.configFile, append(text, "\n"+line+"\n"...), 0o600))
}

// LogInAs makes this package administer the server as another user.
func (s *Server) LogInAs(user, password string) {
	s.user = user
	s.password = password
}

// RestartCleanly restarts the server as a service manager does, which lets it save a snapshot.
func (s *Server) RestartCleanly() {
	s.T.Helper()
	must.Succeed(s.T, s.Process.Signal(os.Interrupt))
	await.That(s.T, "Redis to shut down", s.HasEnded)
	s.Start()
}
