package planned

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
	"example.com/leaderelection/internal/testkit/servertest"
)

const (
	user     = "elector"
	password = "password"
)

func at(addr string) Target { return Target{Addrs: []string{addr}, User: user, Password: password} }

// createUser creates the Redis user that docs/stores/redis-users.md describes, on servers that are
// primaries or replicas.
func createUser(t *testing.T, servers ...*redistest.Server) {
	commands := []string{
		redisusers.Create(t, user, user, password),
		redisusers.Addition(t, user, user, "+wait"),
		redisusers.Addition(t, user, user, "+role"),
	}
	redisusers.Enter(t, strings.Join(commands, "\n"), servers...)
}

func startServer(t *testing.T, options ...redistest.Option) *redistest.Server {
	server := redistest.Start(t, append(options, redistest.WithConfig("repl-diskless-sync-delay", "0"))...)
	createUser(t, server)
	return server
}

// service is a primary and two replicas behind one address. As with a Kubernetes Service or a DNS
// name, pointing the address to another server affects only new connections.
type service struct {
	Target
	address                   *servertest.Proxy
	primary, successor, spare *redistest.Server
}

func startService(t *testing.T, options ...redistest.Option) service {
	s := service{
		primary:   startServer(t, options...),
		successor: startServer(t, options...),
		spare:     startServer(t, options...),
	}
	s.successor.Follow(s.primary)
	s.spare.Follow(s.primary)
	s.address = servertest.NewProxy(t, s.primary.Addr())
	s.Target = at(s.address.Addr())
	keepWriting(t, s.primary)
	return s
}

func (s service) failOver() {
	s.successor.Promote()
	s.address.Redirect(s.successor.Addr())
}

// monitored is a primary and two replicas, whose sentinels have Redis's default timings.
type monitored struct {
	*redistest.Sentinels
	t *testing.T
}

func startSentinels(t *testing.T) monitored {
	s := monitored{Sentinels: redistest.StartSentinels(t, 2), t: t}
	s.RestartMonitors()
	redisusers.Enter(t, "SENTINEL SET "+s.Options().MasterName+" failover-timeout 180000", s.Monitors()...)
	redisusers.CreateOnSentinels(t, s.Sentinels, user, password)
	createUser(t, s.Servers...)
	keepWriting(t, s.Servers[0])
	return s
}

// through returns the target of a client that listens to one sentinel, and discovers the others.
func (s monitored) through(sentinel int) Target {
	target := at(s.Monitors()[sentinel].Addr())
	target.MasterName = s.Options().MasterName
	return target
}

// failOver runs SENTINEL FAILOVER on one sentinel, and returns the promoted replica.
func (s monitored) failOver(sentinel int) (promoted *redistest.Server) {
	client := s.Monitors()[sentinel].Client(s.t)
	name := s.Options().MasterName
	await.Success(s.t, "a failover", func() error { return client.Do(s.t.Context(), "SENTINEL", "FAILOVER", name).Err() })
	await.That(s.t, "a promotion", func() bool {
		named, _ := client.Do(s.t.Context(), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", name).StringSlice()
		for _, replica := range s.Servers[1:] {
			if replica.Addr() == strings.Join(named, ":") {
				promoted = replica
			}
		}
		return promoted != nil
	})
	return promoted
}

// slowDownSyncs stores an application's data, which a replica takes 20s to load.
func (s monitored) slowDownSyncs() {
	data := make(map[string]any)
	for i := range 2000 {
		data[fmt.Sprint("application:", i)] = strings.Repeat("x", 2000)
	}
	must.Succeed(s.t, s.Servers[0].Client(s.t).MSet(s.t.Context(), data).Err())
	for _, server := range s.Servers {
		server.Configure("key-load-delay", "10000") // in microseconds
		server.Configure("rdbcompression", "no")
		server.Configure("loading-process-events-interval-bytes", "1024")
	}
}

// keepWriting acts as an application that shares the server. Its writes after a promotion force the
// other replica into a full sync.
func keepWriting(t *testing.T, server *redistest.Server) {
	client := server.Client(t)
	var writing sync.WaitGroup
	writing.Go(func() {
		for t.Context().Err() == nil {
			client.Incr(t.Context(), "application:counter")
			time.Sleep(50 * time.Millisecond)
		}
	})
	t.Cleanup(writing.Wait)
}
