package replicasim

import "example.com/leaderelection/internal/redisregister"

// The elections' shard has the first slots, and the other primaries of the Cluster share the rest.
const ownSlots = redisregister.Slots / 4

// A view is a node's belief about which server owns the elections' slots.
type view struct {
	owner *server
	epoch int
}

// A voter is the primary of another shard.
type voter struct {
	process
	view view
}

// tickCluster spreads the latest view.
func (r *run) tickCluster() {
	for _, s := range r.servers {
		if !s.isTool && r.isRunning(&s.process) && r.isDue(&s.process) {
			r.gossip(&s.host, s.view)
			r.countPrimaries(s)
		}
	}
	for _, v := range r.voters {
		if r.isRunning(&v.process) && r.isDue(&v.process) {
			r.gossip(&v.host, v.view)
		}
	}
}

func (r *run) countPrimaries(s *server) {
	reached := 1
	for _, v := range r.voters {
		if r.respondsTo(&s.host, &v.process) {
			reached++
			r.gossip(&v.host, v.view) // a node waits for such an update before it serves again
		}
	}
	switch {
	case 2*reached > len(r.voters)+1:
		s.inMinority = 0
	case s.inMinority == 0:
		s.inMinority = r.now
	}
}

// isClusterDown reports whether a node has been cut off for so long that it rejects all requests.
func (r *run) isClusterDown(s *server) bool {
	return s.inMinority != 0 && r.now-s.inMinority > r.nodeTimeout
}

func (r *run) gossip(from *host, known view) {
	for _, v := range r.voters {
		if v.view.epoch < known.epoch && r.respondsTo(from, &v.process) {
			v.view = known
		}
	}
	for _, s := range r.servers {
		if !s.isTool && s.view.epoch < known.epoch && r.respondsTo(from, &s.process) {
			s.view = known
			r.follow(s, known.owner)
		}
	}
}

// slots returns the reply to CLUSTER SLOTS.
func (r *run) slots(known view) []any {
	entry := func(first, last int, p *process) []any {
		var host any = p.name
		if r.hidesHosts {
			host = nil
		}
		return []any{int64(first), int64(last), []any{host, int64(6379), p.name}}
	}
	list := make([]any, 0, 1+len(r.voters))
	list = append(list, entry(0, ownSlots-1, &known.owner.process))
	for i, v := range r.voters {
		list = append(list, entry(r.firstSlotOf(i), r.firstSlotOf(i+1)-1, &v.process))
	}
	return list
}

func (r *run) firstSlotOf(voter int) int {
	return ownSlots + voter*(redisregister.Slots-ownSlots)/len(r.voters)
}
