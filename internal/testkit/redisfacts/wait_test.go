package redisfacts

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// startWait runs a script that writes a key, followed by WAIT, as a Store does for a lease.
func startWait(primary *server, replicas int, timeout time.Duration) *connection {
	primary.t.Helper()
	c := dial(primary.t, primary.Addr())
	c.send(`EVAL "return redis.call('SET', KEYS[1], 'held')" 1 lease`, fmt.Sprint("WAIT ", replicas, " ", timeout.Milliseconds()))
	c.receive()
	return c
}

// endWait returns the response to WAIT, which is a colon and a number unless it is an error.
func (c *connection) endWait() string {
	c.t.Helper()
	must.Succeed(c.t, c.conn.SetReadDeadline(time.Now().Add(await.Timeout)))
	line, err := c.responses.ReadString('\n')
	must.Succeed(c.t, err)
	return strings.TrimSpace(line)
}

func (c *connection) expectAcknowledgments(want int) {
	c.t.Helper()
	if got := c.endWait(); got != fmt.Sprint(":", want) {
		c.t.Errorf("WAIT returned %q, want %d acknowledgments", got, want)
	}
}

// expectNoAcknowledgment waits for longer than the interval between two reports of a replica.
func expectNoAcknowledgment(primary *server) {
	primary.t.Helper()
	startWait(primary, 1, 1500*time.Millisecond).expectAcknowledgments(0)
	if got := primary.info("connected_slaves"); got != "1" {
		primary.t.Errorf("got %s connected replicas, want 1", got)
	}
}

func TestWaitEndsWhenEnoughReplicasHaveTheWrite(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, replica := startPair(t)
	frozen := start(t)
	frozen.Follow(primary.Server)
	frozen.Pause()

	startWait(primary, 1, time.Hour).expectAcknowledgments(1)
	if got := replica.do("GET", "lease"); got != "held" {
		t.Errorf("the replica has the value %q, want the acknowledged one", got)
	}

	both := startWait(primary, 2, time.Hour)
	frozen.Resume()
	both.expectAcknowledgments(2)
}

func TestWaitIgnoresAFrozenReplica(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, replica := startPair(t)
	replica.Pause()
	expectNoAcknowledgment(primary)
}

// Such reports make the replica look responsive, but they have an old offset.
func TestWaitIgnoresReportsThatWaitedInAFrozenPrimary(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, replica := startPair(t)
	primary.Pause()
	time.Sleep(2 * time.Second)
	replica.Pause()
	primary.Resume()
	expectNoAcknowledgment(primary)
}

func TestWaitIgnoresAReplicaThatWasPromotedInAPartition(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary := start(t)
	link := servertest.NewProxy(t, primary.Addr())
	host, port, _ := net.SplitHostPort(link.Addr())
	replica := start(t)
	replica.do("REPLICAOF", host, port)
	startWait(primary, 1, time.Hour).expectAcknowledgments(1)

	link.BlackHole()
	replica.Promote()
	expectNoAcknowledgment(primary)
}

func TestWaitCountsAReplicaOnlyAfterItHasLoaded(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, replica, _ := startLoadingReplica(t)
	expectNoAcknowledgment(primary)

	waiting := startWait(primary, 1, time.Hour)
	replica.do("CONFIG", "SET", "key-load-delay", 0)
	waiting.expectAcknowledgments(1)
}

func TestWaitIgnoresAReaderThatNeverReports(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary := start(t)
	startReader(primary, 1234, "SYNC")
	expectNoAcknowledgment(primary)
}

func TestWaitFailsAtADemotion(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary := start(t)
	waiting := startWait(primary, 1, time.Hour)
	eventually(t, "WAIT to block", func() bool { return primary.info("blocked_clients") == "1" })
	primary.Follow(start(t).Server)
	if got := waiting.endWait(); !strings.HasPrefix(got, "-UNBLOCKED") {
		t.Errorf("WAIT returned %q, want the error UNBLOCKED", got)
	}
}
