package redisprimary

import (
	"testing"
	"time"
)

const second = time.Second

// A client is a State with a clock. Its primary "a" has one replica.
type client struct {
	*State
	now time.Time
}

func newClient(voters Voters) *client {
	c := &client{State: New(Setup{Voters: voters, CanVisit: true}), now: time.Unix(1_700_000_000, 0)}
	c.reply(0)
	return c
}

func (c *client) wait(d time.Duration) { c.now = c.now.Add(d) }

// reply records a prompt reply with the given lags.
func (c *client) reply(lags ...time.Duration) { c.Observe(c.now, replyOf(c.now, c.now, lags...)) }

// replyOf returns a reply from a server whose clock is an hour ahead.
func replyOf(sent, executed time.Time, lags ...time.Duration) Reply {
	return Reply{Server: Server{ID: "a", Lags: lags}, HasBacklog: true, Sent: sent, Clock: executed.Add(time.Hour), Election: "jobs"}
}

func (c *client) expectNeed(t *testing.T, want Need) {
	t.Helper()
	if got := c.Need("a", Half); got != want {
		t.Errorf("got the need %v, want %v", got, want)
	}
}

func TestF14OnlyTheWaitBeforeTheScriptExcusesSilence(t *testing.T) {
	for name, test := range map[string]struct {
		before, after, step time.Duration
		lags                []time.Duration
		want                Need
	}{
		"a busy primary":             {before: 2 * second, lags: []time.Duration{4 * second}, want: Nothing},
		"silent before the request":  {before: 2 * second, lags: []time.Duration{5 * second}, want: Replica},
		"beside a dead replica":      {before: 2 * second, lags: []time.Duration{30 * second, 4 * second}, want: Check},
		"a late response":            {after: 2 * second, lags: []time.Duration{3 * second}, want: Replica},
		"a clock that jumps forward": {before: second, after: second, step: time.Minute, lags: []time.Duration{3 * second}, want: Replica},
		"a clock that jumps back":    {before: 2 * second, step: -time.Minute, lags: []time.Duration{3 * second}, want: Replica},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClient(NoVoters)
			c.wait(time.Minute)
			reply := replyOf(c.now, c.now.Add(test.before+test.step), test.lags...)
			c.wait(test.before + test.after)
			c.Observe(c.now, reply)
			c.expectNeed(t, test.want)
		})
	}
}

// The lease of the newer request may not have been judged yet.
func TestF14OlderRequestExcusesNoSilenceThatANewerOneHasSeen(t *testing.T) {
	c := newClient(NoVoters)
	older := c.now
	c.wait(4 * second)
	c.reply(4 * second)
	c.Observe(c.now, replyOf(older, c.now, 4*second))
	c.expectNeed(t, Replica)
}

func TestF14OnlyAStalledRequestRaisesADoubt(t *testing.T) {
	type request struct {
		seconds float64
		outcome Outcome
	}
	for name, test := range map[string]struct {
		earlier []request
		last    request
		want    Need
	}{
		"slow":                         {last: request{seconds: 2.9}, want: Nothing},
		"stalled":                      {last: request{seconds: 3.1}, want: Check},
		"timed out":                    {last: request{1, TimedOut}, want: Check},
		"new connection when slow":     {earlier: []request{{seconds: 2}}, last: request{seconds: 6}, want: Nothing},
		"stalled when slow":            {earlier: []request{{seconds: 2}}, last: request{seconds: 7.1}, want: Check},
		"stalled when fast again":      {earlier: []request{{seconds: 2}, {}}, last: request{seconds: 3.1}, want: Check},
		"stalled again":                {earlier: []request{{seconds: 4}}, last: request{seconds: 3.1}, want: Check},
		"stalled after a cancellation": {earlier: []request{{2, Failed}}, last: request{seconds: 3.1}, want: Check},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClient(NoVoters)
			for _, r := range append(test.earlier, test.last) {
				c.wait(time.Minute) // ends the previous request's doubt
				sent := c.Send(c.now)
				c.wait(time.Duration(r.seconds * float64(second)))
				c.End(c.now, sent, "jobs", r.outcome)
				c.reply(0)
			}
			c.expectNeed(t, test.want)
		})
	}
}

// A renewal that was resent on a new connection can time out after the original has succeeded.
func TestF14TimeoutRaisesNoDoubtIfThePrimaryHasRepliedMeanwhile(t *testing.T) {
	c := newClient(NoVoters)
	c.wait(second)
	resent := c.Send(c.now)
	c.wait(second)
	c.reply(0)
	c.wait(3 * second)
	c.End(c.now, resent, "jobs", TimedOut)
	c.reply(0)
	c.expectNeed(t, Nothing)
}

// When a frozen primary resumes, it can answer a recent request before the one that has stalled. That
// answer's latency must not make the other request look normal.
func TestF14StallIsNoticedBeforeItsRequestEnds(t *testing.T) {
	c := newClient(NoVoters)
	c.wait(second)
	c.Send(c.now)
	c.wait(2 * second)
	recent := c.Send(c.now)
	c.wait(2 * second)
	c.End(c.now, recent, "jobs", Succeeded)
	c.reply(0)
	c.expectNeed(t, Check)
}

func TestF14ReplyFromAnotherShardDoesNotHideAStall(t *testing.T) {
	c := newClient(Cluster)
	c.wait(second)
	c.Send(c.now)
	c.wait(second)
	other := replyOf(c.now, c.now, 0)
	other.ID = "b"
	c.Observe(c.now, other)
	c.wait(3 * second)
	c.reply(0)
	c.expectNeed(t, Check)
}

func TestRequestThatHasFailedIsNoStall(t *testing.T) {
	c := newClient(NoVoters)
	c.wait(second)
	c.End(c.now, c.Send(c.now), "jobs", Failed)
	c.wait(time.Minute)
	c.reply(0)
	c.expectNeed(t, Nothing)
}

// A request that was sent before the primary's last reply must not hide a later one that has stalled.
func TestF14EarlierTimeoutDoesNotHideAStall(t *testing.T) {
	c := newClient(NoVoters)
	earlier := c.Send(c.now)
	c.wait(second)
	c.reply(0)
	c.wait(second)
	later := c.Send(c.now)
	c.wait(4 * second)
	c.End(c.now, later, "jobs", Succeeded)
	c.End(c.now, earlier, "jobs", TimedOut)
	c.reply(0)
	c.expectNeed(t, Check)
}

// When a partition heals, the old primary first receives the reports that a replica sent before its
// promotion. If packets pass in only one direction, nothing follows them.
func TestF14SilentReplicaIsDoubtedAfterItsOldReportsArrive(t *testing.T) {
	c := newClient(NoVoters)
	c.reply(20 * second)
	for _, want := range []Need{Check, Check, Check, Check, Nothing} {
		c.wait(second)
		c.reply(0)
		c.expectNeed(t, want)
	}
}

// A replacement keeps the number of responsive replicas, but the silent one may still be promoted.
func TestF14SilentReplicaIsDoubtedBesideItsReplacement(t *testing.T) {
	c := newClient(NoVoters)
	c.reply(0, 3*second)
	c.expectNeed(t, Check)
}
