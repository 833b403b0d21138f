package bench

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
)

var rounds = flag.Int("rounds", 1, "the number of times that each measurement is repeated")

// elections are the table's columns, and names gives their order.
var (
	elections = map[string]candidate{
		"this library": opener(inRedis).campaign, "rueidislock": rueidislocks, "`SET NX` loop": setNXLoop, "client-go": clientGo,
	}
	names = []string{"this library", "rueidislock", "`SET NX` loop", "client-go"}
)

// Every library uses a 3 s lease and renews it every second. Libraries that poll do so every
// second.
const (
	ttl       = 3 * time.Second
	heartbeat = time.Second
	retry     = time.Second
)

// faults are the table's rows. Each function applies a fault to the leader, and returns either the
// time without a leader or the time with two leaders.
var faults = []struct {
	name string
	play func(*testing.T, *servers, string) time.Duration
}{
	{"Without a leader after a graceful stop", stop},
	{"The same, with 1 ms of network delay each way", stopWithDelay},
	{"Without a leader after a crash, counted from the lease's expiry", crash},
	{"With two leaders after a paused leader resumes", pause},
	{"With two leaders after the leader is cut off from the store", cutOff},
	{clockRow, stepClock},
}

// clockRow does not apply to client-go, which does not use the server's clock.
const clockRow = "With two leaders after the store's clock steps forward by 30 s"

func applies(fault, name string) bool { return fault != clockRow || name != "client-go" }

// servers hold the elections. client-go uses Leases, and each other library has its own Redis,
// because Redis takes longer to notice an expired key when it has many keys.
type servers struct {
	redis      map[string]*redistest.Server // by the election's name
	kubernetes *leases
}

func startServers(t *testing.T) *servers {
	s := &servers{map[string]*redistest.Server{}, startLeases(t)}
	for _, name := range names[:3] {
		s.redis[name] = redistest.Start(t)
	}
	s.redis["this library"].AwaitUptime(ttl) // a newer Redis may have lost a lease, which causes a quarantine
	return s
}

// parallelUnlessMeasuring makes a test parallel if it runs only one round, in which case its timings are not
// published. The tests mostly wait.
func parallelUnlessMeasuring(t *testing.T) {
	if *rounds == 1 {
		t.Parallel()
	}
}

func TestElections(t *testing.T) {
	parallelUnlessMeasuring(t)
	s := startServers(t)

	var mu sync.Mutex
	measured := map[string][]time.Duration{} // by row and column
	t.Cleanup(func() { fmt.Print(table(measured)) })
	for range *rounds {
		for _, fault := range faults {
			t.Run(fault.name, func(t *testing.T) {
				parallelUnlessMeasuring(t)
				// The libraries run in parallel because they mostly wait. The measured steps take
				// milliseconds at random times, so they rarely coincide.
				for _, name := range names {
					if !applies(fault.name, name) {
						continue
					}
					t.Run(name, func(t *testing.T) {
						t.Parallel()
						took := fault.play(t, s, name)
						mu.Lock()
						defer mu.Unlock()
						measured[fault.name+name] = append(measured[fault.name+name], took)
					})
				}
			})
		}
	}
}

func table(measured map[string][]time.Duration) string {
	rows := make([][]string, 1+len(faults))
	rows[0] = append([]string{"time in ms (median / maximum)"}, names...)
	for i, fault := range faults {
		rows[1+i] = []string{fault.name}
		for _, name := range names {
			text := "–"
			if applies(fault.name, name) {
				text = cell(measured[fault.name+name], *rounds)
			}
			rows[1+i] = append(rows[1+i], text)
		}
	}
	return "\n" + markdown(rows)
}

// cell formats the median and the maximum of all, and how many of the wanted measurements are
// missing.
func cell(all []time.Duration, wanted int) string {
	text := ""
	if len(all) > 0 {
		slices.Sort(all)
		text = milliseconds(all[len(all)/2]) + " / " + milliseconds(all[len(all)-1])
	}
	if failed := wanted - len(all); failed > 0 {
		text += fmt.Sprintf(" (%d failed)", failed)
	}
	return text
}

func milliseconds(d time.Duration) string {
	ms := d.Seconds() * 1000
	if 0 < ms && ms < 10 {
		return fmt.Sprintf("%.1f", ms)
	}
	return fmt.Sprintf("%.0f", ms)
}

// stop stops the leader with SIGTERM, as a deployment does.
func stop(t *testing.T, s *servers, name string) time.Duration {
	return start(t, name, s.addresses(name)).handOver()
}

// stopWithDelay is like stop, on a network as slow as that between two availability zones.
func stopWithDelay(t *testing.T, s *servers, name string) time.Duration {
	network := servertest.NewProxy(t, s.addresses(name)[0])
	network.Delay(time.Millisecond)
	return start(t, name, slices.Repeat([]string{network.Addr()}, 3)).handOver()
}

// handOver stops the leader, and returns the time until its successor leads.
func (c *candidates) handOver() time.Duration {
	leader := c.leader()
	leader.Stop()
	next := c.successor(leader)
	var events []checker.Record
	await.That(c.t, "the old leader to report when it received SIGTERM", func() bool {
		events = c.history.Records(leader.Name, checker.Event)
		return len(events) > 0
	})
	return next.First - events[0].At
}

// crash kills the leader, which leaves its lease to expire.
func crash(t *testing.T, s *servers, name string) time.Duration {
	c := start(t, name, s.addresses(name))
	leader := c.leader()
	leader.Kill()
	end := s.leaseEnd(t, name, leader.Settings.Key)
	return c.successor(leader).First - end
}

// pause freezes the leader until another candidate leads.
func pause(t *testing.T, s *servers, name string) time.Duration {
	c := start(t, name, s.addresses(name))
	leader := c.leader()
	leader.Freeze()
	c.successor(leader)
	thawed := checker.Now()
	leader.Thaw()
	return c.overlap(thawed)
}

// cutOff drops all network traffic to and from the leader.
func cutOff(t *testing.T, s *servers, name string) time.Duration {
	addresses := s.addresses(name)
	proxies := make([]*servertest.Proxy, len(addresses))
	for i, address := range addresses {
		proxies[i] = servertest.NewProxy(t, address)
		addresses[i] = proxies[i].Addr()
	}
	c := start(t, name, addresses)
	leader := c.leader()
	cutAt := checker.Now()
	proxies[slices.Index(c.processes, leader)].BlackHole()
	c.successor(leader)
	return c.overlap(cutAt)
}

// stepClock steps the clock of a separate Redis forward, while all candidates stay connected.
func stepClock(t *testing.T, _ *servers, name string) time.Duration {
	server := redistest.Start(t)
	step := server.DetachClock()
	server.RestartEmpty()
	c := start(t, name, nil)
	for range 3 {
		// Followers that start together with the leader would poll only just after its renewals.
		time.Sleep(rand.N(retry))
		c.add(server.Addr())
	}
	c.leader()
	if name == "this library" { // a follower must have had a reply, even on a machine that stalls
		client, members := server.Client(t), "{"+c.processes[0].Settings.Key+"}:candidates"
		await.That(t, "both followers", func() bool { return client.ZCard(t.Context(), members).Val() >= 2 })
	}
	steppedAt := checker.Now()
	step(30 * time.Second)
	time.Sleep(2 * ttl)
	return c.overlapSince(steppedAt)
}

// addresses returns the server's address for each of three candidates.
func (s *servers) addresses(name string) []string {
	address := s.kubernetes.address
	if name != "client-go" {
		address = s.redis[name].Addr()
	}
	return []string{address, address, address}
}

// leaseEnd returns the time at which a dead leader's lease expires.
func (s *servers) leaseEnd(t *testing.T, name, key string) time.Duration {
	switch name {
	case "client-go":
		return s.kubernetes.renewed(key) + ttl
	case "rueidislock":
		key = "rueidislock:0:" + key
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := s.redis[name].Client(t)
	client.Ping(ctx) // connects
	now := checker.Now()
	left, err := client.PTTL(ctx, key).Result()
	if err != nil || left <= 0 {
		t.Fatalf("PTTL %s = %v, %v; want an unexpired lease", key, left, err)
	}
	return now + left
}

// candidates is the set of candidate processes in one election.
type candidates struct {
	t         *testing.T
	name      string // the election's name
	processes []*checker.Process
	history   checker.History
}

func start(t *testing.T, name string, addresses []string) *candidates {
	c := &candidates{t: t, name: name}
	for _, address := range addresses {
		c.add(address)
	}
	return c
}

// add starts another candidate.
func (c *candidates) add(address string) { c.addWithID(address, fmt.Sprint(len(c.processes))) }

func (c *candidates) addWithID(address, id string) *checker.Process {
	t, i := c.t, len(c.processes)
	pace := 200 * time.Microsecond
	if *rounds == 1 {
		pace = 5 * time.Millisecond
	}
	process, err := checker.Start(fmt.Sprint("candidate ", i), []string{os.Args[0], c.name}, checker.Settings{
		URL: address, Key: strings.ReplaceAll(t.Name(), "/", "-"), ID: id,
		TTL: ttl, Heartbeat: heartbeat, Retry: retry, Pace: pace,
	}, &c.history)
	must.Succeed(t, err)
	t.Cleanup(process.Kill)
	c.processes = append(c.processes, process)
	return process
}

// leader waits for the first leader, and then for a random part of the retry interval, because a
// polling follower's failover time depends on when in that interval the fault occurs.
func (c *candidates) leader() *checker.Process {
	c.t.Helper()
	next := c.successor(nil)
	time.Sleep(heartbeat + retry + rand.N(retry))
	return c.processes[slices.IndexFunc(c.processes, func(p *checker.Process) bool { return p.Name == next.Process })]
}

// successor waits until a candidate other than old leads.
func (c *candidates) successor(old *checker.Process) (next checker.Tenure) {
	c.t.Helper()
	await.That(c.t, "a leader", func() bool {
		latest, ok := c.history.Latest()
		next = latest
		return ok && (old == nil || next.Process != old.Name)
	})
	return next
}

// overlap waits until at most one candidate leads, and returns how long there were two leaders after
// since. The remaining leader may be the old one: if client-go was paused during a renewal, it can
// release its successor's Lease and be elected again.
func (c *candidates) overlap(since time.Duration) time.Duration {
	c.t.Helper()
	time.Sleep(ttl) // a process that has just resumed may report late
	await.That(c.t, "at most one leader", func() bool {
		leaders := 0
		for _, tenure := range c.history.Tenures(checker.Lead) {
			if checker.Now()-tenure.Last < time.Second {
				leaders++
			}
		}
		return leaders <= 1
	})
	return c.overlapSince(since)
}

// overlapSince returns how long there have been two leaders after since.
func (c *candidates) overlapSince(since time.Duration) (total time.Duration) {
	c.t.Helper()
	for _, found := range checker.Judge(&c.history) {
		if found.Rule == checker.OneLeader {
			total += max(0, found.At+found.For-max(found.At, since))
		}
	}
	if total > 0 && c.name == "this library" {
		c.t.Errorf("P1 is violated: got two leaders for %v, want no overlap", total)
	}
	return total
}
