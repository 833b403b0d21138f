package shardsim

import (
	"context"
	"fmt"
	"strings"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// fullGroup runs 16 instances whose IDs are so long that the group has room for 12. Whichever of
// them stop, crash or step down as the balancer, the member list must not keep growing, and all
// shards must get leaders while the group stays full.
func (r *run) fullGroup() {
	const instances, room = 16, 12
	join := func() {
		r.joined++
		r.joinAs(fmt.Sprint("i", r.joined, strings.Repeat("&", 1000))) // JSON needs six bytes for each "&"
	}
	r.createRecords()
	operator := register.New(&link{server: r.server})
	for range 8 {
		for len(r.instances) < instances {
			join()
		}
		r.disturb(0) // the load bound counts the instances that have no room
		time.Sleep(2 * r.ttl)
		r.await(3*r.ttl, func(_ []int, led int, _ time.Time) bool { return led == r.shards })
		state, err := operator.Administer(context.Background(), groupName, contract.AdminRequest{Kind: contract.RequestStepDown, By: "operator"})
		if err != nil {
			r.Errorf("asking the balancer to step down: %v", err)
		} else if members := len(state.Sharded.Members) + len(state.Sharded.Called); members > room+1 {
			r.Errorf("the group lists %d members, want at most %d and a balancer", members, room)
		}
		exits := []int{0, 0, 1, instances}[r.random.IntN(4)]
		for range exits {
			r.exit(r.instances[r.random.IntN(len(r.instances))], r.random.IntN(2) == 0)
		}
	}
	for len(r.instances) >= room {
		r.stop(r.instances[0])
	}
	join()
}
