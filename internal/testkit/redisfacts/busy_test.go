package redisfacts

import (
	"fmt"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// observe is a script that returns the server's time and the lag of its first replica.
const observe = `EVAL "` +
	`local now = redis.call('TIME') ` +
	`local lag = string.match(redis.call('INFO', 'replication'), 'lag=(%d+)') ` +
	`return redis.status_reply(now[1] .. ' ' .. now[2] .. ' ' .. lag)" 0`

// receiveObservation reads the response to observe.
func (c *connection) receiveObservation() (ran time.Time, lag int) {
	c.t.Helper()
	var seconds, microseconds int64
	_, err := fmt.Sscan(c.receive(), &seconds, &microseconds, &lag)
	must.Succeed(c.t, err)
	return time.Unix(seconds, microseconds*1000), lag
}

func TestBusyPrimaryInflatesLagThatWaitingScriptSees(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, _ := startPair(t)
	slow := dial(t, primary.Addr())
	waiting := dial(t, primary.Addr())
	var lag int
	var waited time.Duration
	ok := servertest.RepeatIfStalled(maxRuns, func() bool {
		// The primary reads its connections in the order in which their data arrived, so the script
		// must arrive before the next acknowledgment, which is due in a second.
		primary.awaitAcknowledgment()
		slow.send("DEBUG SLEEP 4")
		time.Sleep(200 * time.Millisecond)
		sent := time.Now()
		waiting.send(observe)

		var ran time.Time
		ran, lag = waiting.receiveObservation()
		waited = ran.Sub(sent)
		slow.receive()
		return lag >= 4 && waited >= 3*time.Second
	})
	if !ok {
		t.Errorf("the script saw a lag of %d and a wait of %v, want at least 4 and 3s", lag, waited)
	}
}

func TestResponseWaitsAfterItsScriptHasRun(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, _ := startPair(t)
	conn := dial(t, primary.Addr())
	conn.send(observe, "DEBUG SLEEP 3")

	ran, _ := conn.receiveObservation()
	if waited := time.Since(ran); waited < 3*time.Second {
		t.Errorf("the response arrived %v after the script ran, want at least 3s", waited)
	}
}
