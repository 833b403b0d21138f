package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// These tests limit the read timeout of the Redis client from both sides.

// A proxiedRedis is a primary and its replica, with a proxy for the clients and one for replication.
type proxiedRedis struct {
	primary, replica   *redistest.Server
	front, replication *servertest.Proxy
}

// The proxy keeps accepting connections to the frozen primary, and never closes them.
func TestLeaseLastsThroughOutagesOfAFrozenRedisPrimary(t *testing.T) {
	testenv.SkipIfShort(t)
	expectTermsToSurvive(t, 30*time.Second, nil, func(r proxiedRedis) {
		r.primary.Pause()
		time.Sleep(13 * time.Second)
		r.replica.Promote()
		r.front.Redirect(r.replica.Addr())
	})
}

func TestLeaseLastsThroughOutagesThatDelayAcknowledgments(t *testing.T) {
	testenv.SkipIfShort(t)
	expectTermsToSurvive(t, time.Minute, []string{"--replica-acks=1"}, func(r proxiedRedis) {
		const roundTrip = 7 * time.Second
		r.replication.Delay(roundTrip / 2)
	})
}

// expectTermsToSurvive checks that several leaders still have their terms one lease after the start
// of a fault.
func expectTermsToSurvive(t *testing.T, ttl time.Duration, flags []string, fault func(proxiedRedis)) {
	if !*withOutages {
		t.Skip("slow test: run it with -args -outages")
	}
	t.Parallel()
	var lost []string
	retryIfStalled(func() bool {
		t.Run("attempt", func(t *testing.T) { lost = termsLostToAFault(t, ttl, flags, fault) })
		t.Logf("%d leaders lost their terms in this attempt", len(lost))
		return len(lost) == 0
	})
	if len(lost) > 0 {
		t.Errorf("%d leaders lost their terms, want none:\n%s", len(lost), strings.Join(lost, "\n"))
	}
}

func termsLostToAFault(t *testing.T, ttl time.Duration, flags []string, fault func(proxiedRedis)) (lost []string) {
	promptSync := redistest.WithConfig("repl-diskless-sync-delay", "0")
	r := proxiedRedis{primary: redistest.Start(t, promptSync), replica: redistest.Start(t, promptSync)}
	r.front = servertest.NewProxy(t, r.primary.Addr())
	r.replication = servertest.NewProxy(t, r.primary.Addr())
	host, port, _ := strings.Cut(r.replication.Addr(), ":")
	redisCLI(t, r.replica, "REPLICAOF", host, port)
	time.Sleep(ttl) // a younger server grants no lease

	const elections = 5
	leaders := make([]*process, 0, elections)
	for i := range elections {
		args := append([]string{fmt.Sprint("--key=service-", i), "--ttl=" + ttl.String()}, flags...)
		args = append(args, "--", "sh", "-c", "echo started; exec cat")
		leaders = append(leaders, startRun(t, "redis://"+r.front.Addr(), args...))
		time.Sleep(leaderelection.DefaultHeartbeatInterval / elections) // spreads the renewals
	}
	for _, leader := range leaders {
		leader.awaitOutput("started")
	}
	time.Sleep(5 * time.Second) // for a renewal, and its replication

	expiry := time.Now().Add(ttl)
	fault(r)
	time.Sleep(time.Until(expiry))
	for _, leader := range leaders {
		if log := leader.stderr.String(); leader.HasEnded() || strings.Contains(log, "term ended") {
			lost = append(lost, log)
		}
	}
	return lost
}
