package bench

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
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

var rounds = flag.Int("rounds", 1, "how often TestElections and TestStores measure each thing")

// elections are the columns, in the order of names.
var (
	elections = map[string]candidate{
		"this library": opener(inRedis).takePart, "rueidislock": rueidislocks, "`SET NX` loop": setNXLoop, "client-go": clientGo,
	}
	names = []string{"this library", "rueidislock", "`SET NX` loop", "client-go"}
)

// All have leases of 3 s, which are renewed each second. Those that poll do so each second.
const (
	ttl       = 3 * time.Second
	heartbeat = time.Second
	retry     = time.Second
)

// faults are the rows: what happens to a leader. Each function returns how long it took until
// another one led, or for how long two did.
var faults = []struct {
	name string
	play func(*testing.T, *servers, string) time.Duration
}{
	{"Without a leader after a graceful stop", stop},
	{"Without a leader after a crash, counted from the lease's expiry", crash},
	{"With two leaders after a paused leader resumes", pause},
	{"With two leaders after the leader is cut off from the store", cutOff},
}

// servers are where the elections are held: client-go's in Leases, the others each in a Redis of
// their own. Among the keys of others, Redis notices later that one has expired.
type servers struct {
	redis      map[string]*redistest.Server // by the election's name
	kubernetes *leases
}

// together has tests run at once where nobody reads their figures: they mostly wait.
func together(t *testing.T) {
	if *rounds == 1 {
		t.Parallel()
	}
}

func TestElections(t *testing.T) {
	together(t)
	s := &servers{map[string]*redistest.Server{}, startLeases(t)}
	for _, name := range names[:3] {
		s.redis[name] = redistest.Start(t)
	}
	s.redis["this library"].AwaitUptime(ttl) // before, it elects nobody: Redis may have lost a lease

	var mu sync.Mutex
	measured := map[string][]time.Duration{} // by row and column
	t.Cleanup(func() { fmt.Print(table(measured)) })
	for range *rounds {
		for _, fault := range faults {
			t.Run(fault.name, func(t *testing.T) {
				together(t)
				// Side by side, since they mostly wait. What counts takes milliseconds, at random
				// moments: it seldom meets that of another election.
				for _, name := range names {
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
	rows[0] = append([]string{"ms"}, names...)
	for i, fault := range faults {
		rows[1+i] = []string{fault.name}
		for _, name := range names {
			rows[1+i] = append(rows[1+i], cell(measured[fault.name+name], *rounds))
		}
	}
	load, _ := os.ReadFile("/proc/loadavg") // on Linux
	return fmt.Sprintf("\n%s\nMedian and highest of %d rounds, on %s/%s with %d processors, %s. Load in the end: %s\n",
		markdown(rows), *rounds, runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), runtime.Version(), strings.TrimSpace(string(load)))
}

// cell has the median and the highest of so many.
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

// stop has the leader stop as a deployment does, by SIGTERM.
func stop(t *testing.T, s *servers, name string) time.Duration {
	c := start(t, name, s.addresses(name))
	leader := c.leader()
	leader.Stop()
	next := c.successor(leader)
	var told []checker.Record
	await.That(t, "the old leader to say when it was told to stop", func() bool {
		told = c.history.Records(leader.Name, checker.Event)
		return len(told) > 0
	})
	return next.First - told[0].At
}

// crash kills the leader. Its lease still runs then.
func crash(t *testing.T, s *servers, name string) time.Duration {
	c := start(t, name, s.addresses(name))
	leader := c.leader()
	leader.Kill()
	end := s.leaseEnd(t, name, leader.Settings.Key)
	return c.successor(leader).First - end
}

// pause freezes the leader until another one leads.
func pause(t *testing.T, s *servers, name string) time.Duration {
	c := start(t, name, s.addresses(name))
	leader := c.leader()
	leader.Freeze()
	c.successor(leader)
	thawed := checker.Now()
	leader.Thaw()
	return c.overlap(leader, thawed)
}

// cutOff has the network lose all that the leader sends, and what is sent to it.
func cutOff(t *testing.T, s *servers, name string) time.Duration {
	addresses := s.addresses(name)
	proxies := make([]*servertest.Proxy, len(addresses))
	for i, address := range addresses {
		proxies[i] = servertest.NewProxy(t, address)
		addresses[i] = proxies[i].Addr()
	}
	c := start(t, name, addresses)
	leader := c.leader()
	begun := checker.Now()
	proxies[slices.Index(c.processes, leader)].BlackHole()
	c.successor(leader)
	return c.overlap(leader, begun)
}

// addresses are where each of three candidates finds the server.
func (s *servers) addresses(name string) []string {
	address := s.kubernetes.address
	if name != "client-go" {
		address = s.redis[name].Addr()
	}
	return []string{address, address, address}
}

// leaseEnd is when the lease ends that a dead leader has left.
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
		t.Fatalf("no lease is left in %s: %v, %v", key, left, err)
	}
	return now + left
}

// candidates are those of one election, each a process.
type candidates struct {
	t         *testing.T
	name      string // of the election
	processes []*checker.Process
	history   checker.History
}

func start(t *testing.T, name string, addresses []string) *candidates {
	c := &candidates{t: t, name: name}
	pace := 200 * time.Microsecond
	if *rounds == 1 {
		pace = 5 * time.Millisecond
	}
	for i, address := range addresses {
		process, err := checker.Start(fmt.Sprint("candidate ", i), []string{os.Args[0], name}, checker.Settings{
			URL: address, Key: strings.ReplaceAll(t.Name(), "/", "-"), ID: fmt.Sprint(i),
			TTL: ttl, Heartbeat: heartbeat, Retry: retry, Pace: pace,
		}, &c.history)
		must.Succeed(t, err)
		t.Cleanup(process.Kill)
		c.processes = append(c.processes, process)
	}
	return c
}

// leader waits for the first leader, and then until the followers are at a random moment of
// their period: of those that poll, that moment decides how long they take.
func (c *candidates) leader() *checker.Process {
	c.t.Helper()
	next := c.successor(nil)
	time.Sleep(heartbeat + retry + rand.N(retry))
	return c.processes[slices.IndexFunc(c.processes, func(p *checker.Process) bool { return p.Name == next.Process })]
}

// successor waits until another one leads.
func (c *candidates) successor(old *checker.Process) (next checker.Reign) {
	c.t.Helper()
	await.That(c.t, "a leader", func() bool {
		latest, ok := c.history.Latest()
		next = latest
		return ok && (old == nil || next.Process != old.Name)
	})
	return next
}

// overlap waits until the old leader no longer believes to lead. It returns for how long two
// have led since that moment.
func (c *candidates) overlap(old *checker.Process, since time.Duration) (total time.Duration) {
	c.t.Helper()
	time.Sleep(ttl) // a process that has just gone on may say something only now
	await.That(c.t, "the old leader to notice", func() bool {
		for _, reign := range c.history.Reigns(checker.Lead) {
			if reign.Process == old.Name && checker.Now()-reign.Last < time.Second {
				return false
			}
		}
		return true
	})
	for _, found := range checker.Judge(&c.history) {
		if found.Rule == checker.OneLeader {
			total += max(0, found.At+found.For-max(found.At, since))
		}
	}
	if total > 0 && c.name == "this library" {
		c.t.Errorf("P1 is broken: two have led for %v", total)
	}
	return total
}
