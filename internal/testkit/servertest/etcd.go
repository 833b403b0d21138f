//go:build unix

package servertest

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

// Etcd is an etcd cluster with one or more members.
type Etcd struct {
	Members  []*Member
	t        testing.TB
	peers    string // the value of --initial-cluster
	restored int    // number of restores so far
}

// Member is a member of an etcd cluster.
type Member struct {
	*Server    // Addr returns the client address
	name, peer string
}

// StartEtcd starts a cluster with the given number of members and waits until all are healthy.
func StartEtcd(t testing.TB, members int) *Etcd {
	t.Helper()
	return startEtcd(t, Program(t, "etcd", "make servers"), members)
}

// startEtcd is like [StartEtcd], but runs the program at the path etcd.
func startEtcd(t testing.TB, etcd string, members int) *Etcd {
	t.Helper()
	e := &Etcd{t: t}
	peers := make([]string, 0, members)
	for i := range members {
		m := &Member{Server: New(t), name: fmt.Sprint("m", i), peer: "http://" + FreeAddress()}
		e.Members, peers = append(e.Members, m), append(peers, m.name+"="+m.peer)
	}
	e.peers = strings.Join(peers, ",")
	for _, m := range e.Members {
		m.IsReady = func() bool { return isOK("http://"+m.Addr()+"/health", http.Header{}, time.Second) }
		m.Command = func() *exec.Cmd {
			return exec.Command(etcd, append(e.flags(m), "--listen-client-urls", "http://"+m.Addr(), "--advertise-client-urls", "http://"+m.Addr(),
				"--listen-peer-urls", m.peer, "--log-level", "warn", "--unsafe-no-fsync", "--bcrypt-cost", "4")...)
		}
	}
	e.Start()
	return e
}

// flags returns the flags that identify a member, which etcd and etcdutl share.
func (e *Etcd) flags(m *Member) []string {
	return []string{"--name", m.name, "--data-dir", m.Data(), "--initial-cluster", e.peers, "--initial-advertise-peer-urls", m.peer}
}

// Start restarts all members with their data. The members wait for each other.
func (e *Etcd) Start() {
	e.t.Helper()
	errs := make([]error, len(e.Members))
	var starting sync.WaitGroup
	for i, m := range e.Members {
		starting.Go(func() { errs[i] = m.start() })
	}
	starting.Wait()
	must.Succeed(e.t, errors.Join(errs...))
}

// isOK reports whether a GET of url returns status 200 within the timeout. It does not verify the
// server's certificate.
func isOK(url string, header http.Header, timeout time.Duration) bool {
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	request, _ := http.NewRequest(http.MethodGet, url, http.NoBody) // the URL is valid
	request.Header = header
	reply, err := client.Do(request)
	if err != nil {
		return false
	}
	_ = reply.Body.Close()
	return reply.StatusCode == http.StatusOK
}

// Kill kills all members together.
func (e *Etcd) Kill() {
	for _, m := range e.Members {
		m.Kill()
	}
}

// Backup copies the first member's data to a file. The member is paused during the copy.
func (e *Etcd) Backup() (file string) {
	e.t.Helper()
	m := e.Members[0]
	time.Sleep(time.Second) // etcd flushes its writes to the database file every 100 ms
	m.Pause()
	defer m.Resume()
	text, err := os.ReadFile(filepath.Join(m.Data(), "member", "snap", "db"))
	must.Succeed(e.t, err)
	file = filepath.Join(m.Dir, fmt.Sprint("backup", time.Now().UnixNano()))
	must.Succeed(e.t, os.WriteFile(file, text, 0o600))
	return file
}

// Restore restarts the cluster from a backup. It uses a new cluster token, without which clients
// cannot distinguish the restored cluster from the original.
func (e *Etcd) Restore(file string) {
	e.t.Helper()
	e.Kill()
	e.restored++
	for _, m := range e.Members {
		must.Succeed(e.t, os.RemoveAll(m.Data()))
		restore := []string{"snapshot", "restore", file, "--skip-hash-check", "--initial-cluster-token", fmt.Sprint("restored-", e.restored)}
		must.Run(e.t, exec.Command(Program(e.t, "etcdutl", "make servers"), slices.Concat(restore, e.flags(m))...))
	}
	e.Start()
}

// Snapshot copies the members' data directories and restarts the members. setBack restarts them
// from those copies, so the cluster keeps its identity but loses all later writes.
func (e *Etcd) Snapshot() (setBack func()) {
	e.t.Helper()
	e.Kill()
	for _, m := range e.Members {
		must.Succeed(e.t, os.CopyFS(m.Data()+".copy", os.DirFS(m.Data())))
	}
	e.Start()
	return func() {
		e.Kill()
		for _, m := range e.Members {
			must.Succeed(e.t, errors.Join(os.RemoveAll(m.Data()), os.Rename(m.Data()+".copy", m.Data())))
		}
		e.Start()
	}
}

// Endpoints returns the addresses of all members.
func (e *Etcd) Endpoints() []string {
	all := make([]string, len(e.Members))
	for i, m := range e.Members {
		all[i] = m.Addr()
	}
	return all
}
