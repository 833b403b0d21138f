package simulation

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"example.com/leaderelection/internal/listing"
	"example.com/leaderelection/register"
)

// memberEntries are the entries that one process has in the server's member list. As on Redis, each
// priority has its own entry. No rule reads the list, so it survives every loss of data.
type memberEntries struct {
	until sync.Map // the time at which each memberEntry expires

	// isDisturbed is set once a fault has affected one of the process's requests, or has paused the
	// process. Its entries may then be left to expire.
	isDisturbed atomic.Bool
}

type memberEntry struct {
	key, id  string
	priority int
}

func (m *memberEntries) add(key string, by register.Requester) {
	if by.ID != "" {
		m.until.Store(memberEntry{key, by.ID, by.Priority}, time.Now().Add(by.For))
	}
}

func (m *memberEntries) remove(key, id string, priorities ...int) {
	for _, priority := range priorities {
		m.until.Delete(memberEntry{key, id, priority})
	}
}

// Leave implements listing.Leaver.
func (conn connection) Leave(ctx context.Context, key, id string, priorities []int) error {
	return conn.ask(ctx, key, "leave", func(*host) answer {
		conn.machine.members.remove(key, id, priorities...)
		return answer{}
	}).err
}

// checkLeft checks that an instance that has stopped is not on the member list, and that none of its
// bids adds it again.
func (i *instance) checkLeft() {
	p := i.world.plan
	skipsJobs := p.JobPer > 0 && !p.isService() // a call of Once that has not waited stays listed
	doesNotWait := p.Tries != nil && !p.TriesWait
	isSlow := 2*p.timelyDelay()+i.slot.link.distance > listing.LateBidWait
	if skipsJobs || doesNotWait || isSlow {
		return
	}
	time.Sleep(p.timelyDelay() + i.slot.link.distance) // for a bid that is still on its way
	members := &i.machine.members
	if members.isDisturbed.Load() || i.machine.isDead() || i.slot.link.hasOpenCalls() {
		return
	}
	for entry, until := range members.until.Range {
		e := entry.(memberEntry)
		if i.world.others[e.key] == nil && time.Now().Before(until.(time.Time)) {
			i.world.violate("a stopped instance is not listed", "%s is still listed with priority %d", i.process, e.priority)
		}
	}
}
