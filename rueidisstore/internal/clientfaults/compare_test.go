//go:build linux || darwin

package clientfaults

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/servertest"
)

var (
	command   = flag.String("leader", "", "path of the leader command; without it, the comparison is skipped")
	elections = flag.Int("elections", 4, "number of elections for each client and fault")
)

func TestMain(m *testing.M) {
	servertest.Parallel(5) // ten rows keep a core busy, and overload a small machine that has other work
	redis.SetLogger(&logging.VoidLogger{})
	m.Run()
}

func TestRecommendedClientsAreNoWorse(t *testing.T) {
	if *command == "" {
		t.Skip("run make test-clients")
	}
	results := &table{rows: make(map[string]map[string]outcome)}
	t.Cleanup(results.print)
	for _, kind := range []topology{server, sentinel, cluster} {
		for _, f := range faults {
			name := string(kind) + "/" + f.name
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				results.add(name, compare(t, kind, f))
			})
		}
	}
}

// compare runs one row. A stall can excuse a lost term, but never two leaders.
func compare(t *testing.T, kind topology, f fault) (outcomes map[string]outcome) {
	clients := allClients()
	ok := servertest.RepeatIfStalled(2, func() bool {
		// The subtest stops its servers before a repetition starts new ones.
		t.Run("run", func(t *testing.T) { outcomes = measure(deploy(t, kind, f), f, clients) })
		noneWorse := true
		for _, c := range clients {
			got := outcomes[c.name]
			if got.twoLeaders > 0 {
				t.Errorf("%s had two leaders for %v, want at most one leader", c.name, got.twoLeaders)
			}
			control, exists := outcomes[c.control]
			if f.mustSurvive {
				control = outcome{}
			}
			if exists && got.isWorseThan(control) {
				t.Logf("%s (%v) is worse than its control (%v)", c.name, got, control)
				noneWorse = false
			}
		}
		return noneWorse
	})
	if !ok {
		t.Error("a recommended client is worse than a plain one")
	}
	return outcomes
}

// isWorseThan allows for chance, because the random phase of a leader's renewals can decide whether
// its term survives a fault. A wrong setting affects nearly all elections.
func (o outcome) isWorseThan(control outcome) bool {
	return o.lostTerms > control.lostTerms+*elections/2 ||
		o.leaderless > control.leaderless+leaderelection.DefaultLockTTL*3/4
}

func (o outcome) String() string {
	if o == (outcome{}) {
		return "-"
	}
	text := fmt.Sprintf("%d lost, %.0fs", o.lostTerms, o.leaderless.Seconds())
	if o.twoLeaders > 0 {
		text += ", TWO LEADERS"
	}
	return text
}

// table collects the outcomes by row and client.
type table struct {
	mu   sync.Mutex
	rows map[string]map[string]outcome
}

func (t *table) add(row string, outcomes map[string]outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rows[row] = outcomes
}

func (t *table) print() {
	columns := allClients()
	fmt.Printf("\nTerms lost in %d elections, and the mean time without a leader:\n\n%-28s", *elections, "fault")
	for _, c := range columns {
		fmt.Printf("| %-16s", c.name)
	}
	for _, row := range slices.Sorted(maps.Keys(t.rows)) {
		fmt.Printf("\n%-28s", row)
		for _, c := range columns {
			if got, ok := t.rows[row][c.name]; ok {
				fmt.Printf("| %-16v", got)
			}
		}
	}
	fmt.Println()
}
