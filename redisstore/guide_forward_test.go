//go:build unix

package redisstore_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/fakeredis"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
)

// orderHandler numbers the orders from a counter in the leader's memory. Like many handlers, it
// simply returns when its request is canceled.
const orderHandler = `package main

import ("context"; "fmt"; "io"; "net/http"; "os"; "sync/atomic"; "time"; "github.com/redis/go-redis/v9")

var database = redis.NewClient(&redis.Options{Addr: os.Getenv("DATABASE"), ReadTimeout: time.Minute})
var lastOrder atomic.Int64

func loadOrders() {
	saved := database.LLen(context.Background(), "orders").Val()
	time.Sleep(50 * time.Millisecond)
	lastOrder.Store(saved)
}

func createOrder(w http.ResponseWriter, r *http.Request) {
	id, _ := io.ReadAll(r.Body)
	select {
	case <-time.After(20 * time.Millisecond):
		database.RPush(context.Background(), "orders", id)
		fmt.Fprint(w, lastOrder.Add(1))
	case <-r.Context().Done():
	}
}`

// The lease outlasts any stall, but the program's grace period and its delay before Shutdown do not.
func TestForwarderInTheGuideFailsNoRequestInGracefulStops(t *testing.T) {
	t.Parallel()
	fleet := forwardingFleet(t, orderHandler, forwardSource(t))
	var err error
	servertest.RepeatIfStalled(3, func() bool {
		s := newShop(t, redistest.StartMini(t, fakeredis.WithUptime(24*time.Hour)).Addr())
		s.add(fleet)
		s.add(fleet)
		for range 3 {
			s.add(fleet)
			leader := s.takeLeader()
			leader.Await("worker started")
			s.underTraffic(leader.Stop)
		}
		err = errors.Join(s.checkSavedOnce(), s.checkNumbers(), errors.Join(s.failures...))
		return err == nil
	})
	must.Succeed(t, err)
}

// streamHandler starts a response that never ends.
const streamHandler = `package main

import "net/http"

func loadOrders() {}

func createOrder(w http.ResponseWriter, r *http.Request) {
	http.NewResponseController(w).Flush()
	<-r.Context().Done()
}`

func TestFollowerInTheGuideStopsWhileItForwardsAStream(t *testing.T) {
	t.Parallel()
	forward := replace(t, forwardSource(t), "= 20 * time.Second", "= time.Second") // leaderWait
	fleet := forwardingFleet(t, streamHandler, forward)
	s := newShop(t, redistest.StartMini(t, fakeredis.WithUptime(24*time.Hour)).Addr())
	s.add(fleet)
	s.add(fleet)
	follower := s.instances[1]
	await.Success(t, "the stream to start", func() error {
		response, err := http.Post(follower.url+"/orders", "", nil)
		if err != nil {
			return err
		}
		t.Cleanup(func() { response.Body.Close() })
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("got status %d, want 200", response.StatusCode)
		}
		return nil
	})

	follower.Stop()
}

// forwardSource returns a user's copy of forward.go.
func forwardSource(t *testing.T) string {
	t.Helper()
	source, err := os.ReadFile("../examples/forward.go")
	must.Succeed(t, err)
	return replace(t, string(source), "package examples", "package main")
}

// statusRoute lets the test ask each instance who the leader is.
const statusRoute = `package main

import ("encoding/json"; "net/http"; "example.com/leaderelection")

func serveStatus(election *leaderelection.Election) {
	http.HandleFunc("/status", func(w http.ResponseWriter, _ *http.Request) {
		leader, err := election.GetLeaderInfo()
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		json.NewEncoder(w).Encode(leader)
	})
}`

// forwardingFleet builds the guide's program with the test's handler and a long lease.
func forwardingFleet(t *testing.T, handler, forward string) *docexample.Fleet {
	t.Helper()
	program := docexample.Block(t, "../docs/guides/forwarding.md", "package main")
	program = replace(t, program, `"localhost:6379"`, `os.Getenv("STORE")`)
	program = replace(t, program, "client :=", fmt.Sprintf("config.LockTTL = %d; client :=", time.Hour))
	program = replace(t, program, "forwarder :=", "serveStatus(election); forwarder :=")
	program = replace(t, program, "// Load the leader's state", "loadOrders() //")
	program = replace(t, program, "func createOrder(", "func _(")
	return docexample.NewFleet(t, program, handler, statusRoute, forward)
}

// A shop is the instances of the forwarding program, their database and their clients.
type shop struct {
	t         *testing.T
	store     string
	database  *redis.Client
	client    *http.Client
	instances []shopInstance // those that get requests from clients

	mu        sync.Mutex
	confirmed map[string]string // order numbers by request ID
	failures  []error
}

type shopInstance struct {
	*docexample.Instance
	url string
}

func newShop(t *testing.T, store string) *shop {
	client := &http.Client{Timeout: await.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	return &shop{t: t, store: store, database: redistest.Start(t).Client(t), client: client, confirmed: map[string]string{}}
}

func (s *shop) add(fleet *docexample.Fleet) {
	address := servertest.FreeAddress()
	url := "http://" + address
	instance := fleet.Start("ADDRESS="+address, "STORE="+s.store, "DATABASE="+s.database.Options().Addr)
	await.Success(s.t, "the new instance to name the leader", func() error {
		_, err := s.post(url+"/status", "")
		return err
	})
	s.instances = append(s.instances, shopInstance{Instance: instance, url: url})
}

// takeLeader returns the leader, and stops sending it requests, as a load balancer does before a stop.
func (s *shop) takeLeader() shopInstance {
	var i int
	await.That(s.t, "/status to name the leader", func() bool {
		status, _ := s.post(s.instances[0].url+"/status", "")
		i = slices.IndexFunc(s.instances, func(instance shopInstance) bool { return strings.Contains(status, instance.url+`"`) })
		return i >= 0
	})
	leader := s.instances[i]
	s.instances = slices.Delete(s.instances, i, i+1)
	return leader
}

// underTraffic sends orders before, during and after the event.
func (s *shop) underTraffic(event func()) {
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, stop := context.WithCancel(s.t.Context())
	defer stop()
	for i, instance := range slices.Repeat(s.instances, 3) {
		clients.Go(func() {
			for ctx.Err() == nil {
				s.order(instance.url)
				time.Sleep(time.Duration(i) * 15 * time.Millisecond) // keeps the clients out of step
			}
		})
	}
	s.awaitOrders()
	event()
	s.awaitOrders()
}

func (s *shop) awaitOrders() {
	count := func() int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.confirmed)
	}
	want := count() + 30
	await.That(s.t, "more orders", func() bool { return count() >= want })
}

func (s *shop) order(url string) {
	id := rand.Text()
	number, err := s.post(url+"/orders", id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.failures = append(s.failures, err)
		return
	}
	s.confirmed[id] = number
}

func (s *shop) post(url, body string) (string, error) {
	response, err := s.client.Post(url, "text/plain", strings.NewReader(body))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("got status %d and %q, want 200", response.StatusCode, text)
	}
	return string(text), err
}

func (s *shop) checkSavedOnce() error {
	ids, err := s.database.LRange(s.t.Context(), "orders", 0, -1).Result()
	if err != nil {
		return err
	}
	saved := map[string]bool{}
	for _, id := range ids {
		if saved[id] {
			return fmt.Errorf("order %s was saved twice, want once", id)
		}
		saved[id] = true
	}
	for id := range s.confirmed {
		if !saved[id] {
			return fmt.Errorf("order %s got status 200 without being saved, want an error", id)
		}
	}
	return nil
}

func (s *shop) checkNumbers() error {
	numbers := map[string]bool{}
	for _, number := range s.confirmed {
		numbers[number] = true
	}
	if len(numbers) != len(s.confirmed) {
		return fmt.Errorf("%d orders got %d numbers, want one each", len(s.confirmed), len(numbers))
	}
	return nil
}
