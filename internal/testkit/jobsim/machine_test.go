package jobsim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

// machine is what outlasts a process.
type machine struct {
	distance time.Duration // the round trip to the store
	hostname string        // "" if each process has a new one, as containers often do
}

// hostnameOf returns the host name of the process with the given name.
func (m machine) hostnameOf(process string) string {
	if m.hostname == "" {
		return "host-of-" + process
	}
	return m.hostname
}

// naming is how the machines of a seed get their host names.
type naming string

const (
	lastingNames naming = "distinct, lasting names"
	newNames     naming = "new names"
	sharedNames  naming = "shared names"
)

func drawNaming(dice *rand.Rand) naming {
	return pick(dice, lastingNames, lastingNames, lastingNames, lastingNames, newNames, sharedNames)
}

func drawMachines(dice *rand.Rand, count int, names naming) []machine {
	machines := make([]machine, count)
	groups := pick(dice, 1, 2)
	for n := range machines {
		machines[n].distance = drawBetween(dice, 100*time.Microsecond, 30*time.Millisecond)
		switch names {
		case lastingNames:
			machines[n].hostname = fmt.Sprint("host-", n)
		case sharedNames:
			machines[n].hostname = fmt.Sprint("host-", n%groups)
		case newNames:
		}
	}
	return machines
}

// drawBetween makes each order of magnitude equally likely.
func drawBetween(dice *rand.Rand, shortest, longest time.Duration) time.Duration {
	ratio := float64(longest) / float64(shortest)
	return time.Duration(float64(shortest) * math.Pow(ratio, dice.Float64()))
}
