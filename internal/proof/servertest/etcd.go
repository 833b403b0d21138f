//go:build unix

package servertest

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/proof/must"
)

// Etcd is a cluster of etcd, of one member or more.
type Etcd struct {
	Members  []*Member
	t        testing.TB
	dir      string
	peers    string // as --initial-cluster has it
	restored int    // so many times
}

// Member is one of a cluster.
type Member struct {
	*Process
	Addr       string // host:port for clients
	name, peer string
}

// StartEtcd starts a cluster of so many members, and returns when all are healthy.
func StartEtcd(t testing.TB, members int) *Etcd {
	t.Helper()
	Program(t, "etcd")
	e := &Etcd{t: t, dir: child.Dir(t)}
	peers := make([]string, 0, members)
	for i := range members {
		m := &Member{Addr: child.FreeAddress(), name: fmt.Sprint("m", i), peer: "http://" + child.FreeAddress()}
		e.Members, peers = append(e.Members, m), append(peers, m.name+"="+m.peer)
	}
	e.peers = strings.Join(peers, ",")
	for _, m := range e.Members {
		m.Process = newProcess(t, e.dir, "etcd", m.isHealthy, "--name", m.name, "--data-dir", e.data(m),
			"--listen-client-urls", "http://"+m.Addr, "--advertise-client-urls", "http://"+m.Addr,
			"--listen-peer-urls", m.peer, "--initial-advertise-peer-urls", m.peer,
			"--initial-cluster", e.peers, "--log-level", "warn", "--unsafe-no-fsync")
	}
	e.Start()
	return e
}

func (e *Etcd) data(m *Member) string { return filepath.Join(e.dir, m.name) }

// Start starts all members again, with their data. They wait for each other.
func (e *Etcd) Start() {
	e.t.Helper()
	errs := make([]error, len(e.Members))
	var starting sync.WaitGroup
	for i, m := range e.Members {
		starting.Go(func() { errs[i] = m.Server.Start() })
	}
	starting.Wait()
	must.Succeed(e.t, errors.Join(errs...))
}

func (m *Member) isHealthy() bool {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	reply, err := client.Get("http://" + m.Addr + "/health")
	if err != nil {
		return false
	}
	_ = reply.Body.Close()
	return reply.StatusCode == http.StatusOK
}

// Kill ends all members at once.
func (e *Etcd) Kill() {
	for _, m := range e.Members {
		m.Kill()
	}
}

// Backup is a copy of the first member's data. It is paused meanwhile.
func (e *Etcd) Backup() (file string) {
	e.t.Helper()
	m := e.Members[0]
	time.Sleep(time.Second) // etcd writes to that file every 100 ms
	m.Pause()
	defer m.Resume()
	text, err := os.ReadFile(filepath.Join(e.data(m), "member", "snap", "db"))
	must.Succeed(e.t, err)
	file = filepath.Join(e.dir, fmt.Sprint("backup", time.Now().UnixNano()))
	must.Succeed(e.t, os.WriteFile(file, text, 0o600))
	return file
}

// Restore starts the cluster again from a backup, under a new token: without, clients can't tell
// the clusters apart.
func (e *Etcd) Restore(file string) {
	e.t.Helper()
	e.Kill()
	e.restored++
	for _, m := range e.Members {
		must.Succeed(e.t, os.RemoveAll(e.data(m)))
		restore := exec.Command(Program(e.t, "etcdutl"), "snapshot", "restore", file, "--skip-hash-check", "--data-dir", e.data(m),
			"--name", m.name, "--initial-cluster", e.peers, "--initial-advertise-peer-urls", m.peer,
			"--initial-cluster-token", fmt.Sprint("restored-", e.restored))
		if said, err := restore.CombinedOutput(); err != nil {
			e.t.Fatalf("%v: %v\n%s", restore, err, said)
		}
	}
	e.Start()
}

// Snapshot copies the members' folders, and starts them again. setBack starts them from those copies:
// it is the same cluster then, and has forgotten what was written since.
func (e *Etcd) Snapshot() (setBack func()) {
	e.t.Helper()
	e.Kill()
	for _, m := range e.Members {
		must.Succeed(e.t, os.CopyFS(e.data(m)+".copy", os.DirFS(e.data(m))))
	}
	e.Start()
	return func() {
		e.Kill()
		for _, m := range e.Members {
			must.Succeed(e.t, errors.Join(os.RemoveAll(e.data(m)), os.Rename(e.data(m)+".copy", e.data(m))))
		}
		e.Start()
	}
}

// Endpoints are the addresses of all members.
func (e *Etcd) Endpoints() []string {
	all := make([]string, len(e.Members))
	for i, m := range e.Members {
		all[i] = m.Addr
	}
	return all
}
