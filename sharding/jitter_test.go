package sharding_test

import (
	"hash/fnv"
	"math/rand/v2"
	"testing"
	"time"

	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/machine"
)

var _ hooks.MachineSource = (*instance)(nil)

func (i *instance) MachineFor(election string) machine.Machine {
	name := fnv.New64a()
	_, _ = name.Write([]byte(i.id + " " + election))
	return seededMachine{seed: name.Sum64() + i.cluster.seed}
}

// seededMachine derives the jitter from a seed and the fake time. With a generator, the jitter
// would depend on the order in which goroutines run.
type seededMachine struct {
	machine.Real
	seed uint64
}

func (m seededMachine) Random(n time.Duration) time.Duration {
	random := rand.New(rand.NewPCG(m.seed, uint64(time.Now().UnixNano())))
	return time.Duration(random.Int64N(int64(n)))
}

func TestSeedDeterminesTheJitter(t *testing.T) {
	leaseLeft := func(seed uint64) (left time.Duration) {
		inCluster(t, 1, func(c *cluster) {
			c.seed = seed
			c.grow(1)
			left = c.read("ingest").Remaining
		})
		return left
	}
	if first, again, other := leaseLeft(1), leaseLeft(1), leaseLeft(2); again != first || other == first {
		t.Errorf("the seeds 1, 1 and 2 left %v, %v and %v of a lease, want only the last to differ", first, again, other)
	}
}
