//go:build unix

package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/logs"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

// manager is what systemd is for a service: a socket that is told things.
type manager struct {
	t    *testing.T
	path string

	mu   sync.Mutex
	told []string // each assignment
}

func newManager(t *testing.T) *manager {
	t.Helper()
	dir, err := os.MkdirTemp("", "notify") //nolint:usetesting // the name of a socket has 108 bytes at the most, and t.TempDir's is long
	must.Succeed(t, err)
	m := &manager{t: t, path: filepath.Join(dir, "socket")}
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: m.path, Net: "unixgram"})
	must.Succeed(t, err)
	var listening sync.WaitGroup
	listening.Go(func() {
		for buffer := make([]byte, 1<<16); ; {
			n, err := socket.Read(buffer)
			if err != nil {
				return
			}
			m.mu.Lock()
			m.told = append(m.told, strings.Split(strings.TrimSuffix(string(buffer[:n]), "\n"), "\n")...)
			m.mu.Unlock()
		}
	})
	t.Cleanup(func() {
		_ = socket.Close()
		listening.Wait()
		_ = os.RemoveAll(dir)
	})
	return m
}

// start starts leader as a service with a watchdog.
func (m *manager) start(url string, args ...string) *instance {
	m.t.Helper()
	return start(m.t, []string{
		"NOTIFY_SOCKET=" + m.path,
		"WATCHDOG_USEC=" + strconv.FormatInt(watchdogInterval.Microseconds(), 10),
		stores.RedisVariable + "=" + url,
	}, args...)
}

func (m *manager) all() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.told)
}

// first is what it was told first, apart from the feeding of the watchdog.
func (m *manager) first() string {
	return slices.DeleteFunc(m.all(), func(line string) bool { return line == fed })[0]
}

func (m *manager) await(text string) {
	m.t.Helper()
	await(m.t, "systemd to be told "+text, func() bool {
		return slices.ContainsFunc(m.all(), func(line string) bool { return strings.Contains(line, text) })
	})
}

const fed = "WATCHDOG=1"

// watchdogInterval is for leader, which feeds the watchdog four times in that time.
const watchdogInterval = time.Second

func TestSystemdIsToldHowAnInstanceStands(t *testing.T) {
	t.Parallel()
	server := settledRedis(t)
	leads, follows := newManager(t), newManager(t)
	leader := leads.start(server.URL(), append([]string{"run", "--id", "first"}, append(shortLease, "--", "sh", "-c", "env; read line")...)...)
	leads.await("STATUS=Leads, in term ")
	follower := follows.start(server.URL(), append([]string{"serve", "--id", "second", "--grace", "0s", "--listen", child.FreeAddress()}, shortLease...)...)
	follows.await("STATUS=Follows: first leads")
	for _, m := range []*manager{leads, follows} {
		if m.first() != "READY=1" {
			t.Errorf("a service was not started by %q", m.all())
		}
		m.await(fed)
	}
	leader.awaitOutput("LEADER_TERM=")
	for _, name := range []string{"NOTIFY_SOCKET", "WATCHDOG_USEC"} {
		if strings.Contains(leader.stdout.String(), name) {
			t.Errorf("the command has $%s, and could speak in leader's name", name)
		}
	}

	leader.signal(syscall.SIGTERM)
	leads.await("STOPPING=1")
	leads.await("has ended: stopped")
	leader.status()
	follows.await("STATUS=Leads, in term ")
	follower.signal(syscall.SIGTERM)
	follower.expectStatus(0)
	follows.await("STOPPING=1")
	if told := strings.Join(follows.all(), "\n"); strings.Count(told, "READY=1") != 1 {
		t.Errorf("told READY more than once: %q", told)
	}
}

// A unit comes up without Redis, which comes later. One that can never work does not.
func TestSystemdIsToldOfReadinessUnlessItCannotWork(t *testing.T) {
	for _, err := range []error{errors.New("connection refused"), &leaderelection.ConfigurationError{Err: errors.New("WRONGPASS")}} {
		m, s := newManager(t), newSystemd(leaderelection.Config{}, slog.New(slog.DiscardHandler))
		s.socket = m.path
		s.Observe(leaderelection.Event{Kind: leaderelection.CampaignStarted})
		s.Observe(leaderelection.Event{Kind: leaderelection.AttemptFailed, Err: err})
		m.await("STATUS=Follows: ")
		if told := m.all(); slices.Contains(told, "READY=1") == refused(err) {
			t.Errorf("%v: told %q", err, told)
		}
	}
}

// A process may go on, and nothing in it do so that has to.
func TestWatchdogOfALeaderThatIsStuck(t *testing.T) {
	t.Parallel()
	s := newSystemd(leaderelection.Config{LockTTL: time.Hour}, slog.New(slog.DiscardHandler))
	for name, part := range map[string]*pulse{"the election": &s.election, "what looks after the command": &s.command} {
		m, over := newManager(t), make(chan struct{})
		s.socket = m.path
		part.beat(-time.Second)
		var feeding sync.WaitGroup
		feeding.Go(func() { s.feed(time.Millisecond, over) })
		time.Sleep(50 * time.Millisecond)
		if told := m.all(); len(told) > 0 {
			t.Errorf("%s doesn't go on, and the watchdog is told %q", name, told)
		}
		part.beat(time.Hour)
		m.await(fed)
		close(over)
		feeding.Wait()
	}
}

func TestWatchdogIsFedWhileACommandRuns(t *testing.T) {
	t.Parallel()
	m := newManager(t)
	m.start(settledRedis(t).URL(), append([]string{"run", "--ttl", "1s"}, reader...)...)
	m.await("STATUS=Leads")
	time.Sleep(time.Second + workPatience + watchdogInterval) // what it said at the beginning counts for less
	before := len(m.all())
	await(t, "the watchdog to be fed", func() bool { return slices.Contains(m.all()[before:], fed) })
}

// silentStore answers nothing once it is silent.
type silentStore struct {
	contract.Store
	silent atomic.Bool
}

func (s *silentStore) Acquire(ctx context.Context, bid contract.Bid) (contract.State, error) {
	if s.silent.Load() {
		<-ctx.Done()
		return contract.State{}, ctx.Err()
	}
	return s.Store.Acquire(ctx, bid)
}

func (s *silentStore) Renew(ctx context.Context, lease contract.Lease) (contract.State, error) {
	if s.silent.Load() {
		<-ctx.Done()
		return contract.State{}, ctx.Err()
	}
	return s.Store.Renew(ctx, lease)
}

// A store that is away for longer than anything leader waits for must not have systemd restart everybody. Who leads at first
// soon tries to follow.
func TestWatchdogIsFedWhileTheStoreIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := leaderelection.Config{RedisKeyName: "nightly", LockTTL: 6 * time.Second, HeartbeatInterval: 2 * time.Second, RetryInterval: 100 * time.Millisecond}
		store, s := &silentStore{Store: memstore.New()}, newSystemd(config, nil)
		election, err := leaderelection.New(store, &config, leaderelection.WithObserver(s), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		must.Succeed(t, err)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = election.Start(ctx) }()
		time.Sleep(time.Minute)
		store.silent.Store(true)
		for away := range 60 * 60 {
			time.Sleep(time.Second)
			if s.election.isOverdue() {
				t.Fatalf("the watchdog starves after %d s", away)
			}
		}
	})
}

// A service manager may not read for a while. What is told of the election must get past that, and be told again.
func TestServiceManagerThatDoesNotRead(t *testing.T) {
	m := newManager(t)
	m.mu.Lock() // which has it wait behind the first message
	full, err := net.Dial("unixgram", m.path)
	must.Succeed(t, err)
	defer func() { _ = full.Close() }()
	for err == nil {
		_ = full.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
		_, err = full.Write([]byte("more"))
	}
	s := newSystemd(leaderelection.Config{}, slog.New(slog.DiscardHandler))
	s.socket = m.path
	s.Observe(leaderelection.Event{Kind: leaderelection.Elected, Term: 7}) // or this test doesn't end
	m.mu.Unlock()

	await(t, "it to be told at last", func() bool {
		s.Observe(leaderelection.Event{Kind: leaderelection.Renewed, Term: 7})
		told := m.all()
		return slices.Contains(told, "READY=1") && slices.Contains(told, "STATUS=Leads, in term 7")
	})
}

func TestHowSoonTheElectionMustGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSystemd(leaderelection.Config{LockTTL: 10 * time.Second, RetryInterval: 2 * time.Second}, nil)
		for crowd, within := range map[int64]time.Duration{0: 19 * time.Second, 10_000: 219 * time.Second} { // of whom each asks every 100 seconds
			s.crowd.Store(crowd)
			s.goesOn()
			time.Sleep(within)
			early := s.election.isOverdue()
			time.Sleep(time.Nanosecond)
			if early || !s.election.isOverdue() {
				t.Errorf("beside %d others, it is not overdue after %v", crowd, within)
			}
		}
	})
}

// Names come from Redis. Nobody may say more by one than his name.
func TestStatusIsOneLine(t *testing.T) {
	m := newManager(t)
	s := newSystemd(leaderelection.Config{}, logs.New(&output{}, logs.Lines, 0))
	s.socket = m.path
	s.Observe(leaderelection.Event{Kind: leaderelection.Refused, Leader: "evil\nSTOPPING=1\nMAINPID=1", Term: 7})
	m.await("STATUS=Follows: evil�STOPPING=1�MAINPID=1 leads")
	if told := m.all(); len(told) != 2 {
		t.Errorf("told %q", told)
	}
}
