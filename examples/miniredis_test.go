package examples_test

import (
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/redisstore"
)

// A unit test on miniredis must follow three rules:
//
//   - Use a short LockTTL. The first election waits that long, because miniredis has no replication
//     ID and so looks like a server that may have lost a lease.
//   - Don't call SetTime. It stops the server's clock, so that wait would never end.
//   - Call FastForward as real time passes, because miniredis expires keys only then.
func TestFailoverOnMiniredis(t *testing.T) {
	server := miniredis.RunT(t)
	start := func() (*leaderelection.Election, *redis.Client) {
		config := leaderelection.NewConfig("scheduler")
		config.LockTTL = 500 * time.Millisecond
		config.HeartbeatInterval = 100 * time.Millisecond
		config.RetryInterval = 100 * time.Millisecond
		client := redisstore.NewClient(&redis.Options{Addr: server.Addr()}, config)
		election, err := leaderelection.New(redisstore.New(client), config)
		if err != nil {
			t.Fatal(err)
		}
		stopped := make(chan error)
		go func() { stopped <- election.Start(t.Context()) }()
		t.Cleanup(func() {
			t.Log("Start returned:", <-stopped)
			_ = client.Close()
		})
		return election, client
	}
	awaitLeadership := func(election *leaderelection.Election) {
		t.Helper()
		const step = 10 * time.Millisecond
		for waited := time.Duration(0); !election.IsLeader(); waited += step {
			if waited > 30*time.Second {
				t.Fatal("the instance did not become the leader")
			}
			time.Sleep(step)
			server.FastForward(step)
		}
	}

	leader, client := start()
	awaitLeadership(leader)
	for range 3 {
		next, nextClient := start()
		_ = client.Close() // as in a crash, the leader can neither renew nor release its lease
		awaitLeadership(next)
		if leader.IsLeader() {
			t.Error("both instances are leaders, want only the new one")
		}
		leader = next
		client = nextClient
	}
}
