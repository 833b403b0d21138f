package leaderelection

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/machine"
)

// follow takes a refusal in, and returns how long to wait for the next bid.
func (c *candidacy) follow(ctx context.Context, refused *request) time.Duration {
	c.answered(refused)
	state := refused.state
	if c.takesOver {
		c.leaderProcess = c.leaderProcess.watch(state.Lease, c.machine)
		c.hints.Death = c.leaderProcess.dead
	}
	if c.refused(refused) {
		c.hints.Useful()
	}
	if c.deaf && !state.Deaf {
		c.log(slog.LevelInfo, "wake-ups work again")
	}
	c.candidates, c.deaf = state.Candidates, state.Deaf
	if c.releaseOwn(ctx, state.Lease) {
		state.Remaining = 0
	}
	wait := c.timing.followerWait(state.Remaining, c.candidates)
	if c.preemption.resigned && c.isOwn(state) { // the others first, also after a pause (F33)
		wait += c.timing.yieldTime()
	}
	return c.tries.refused(wait, c.candidates)
}

// refused learns from a refusal who leads, and reports whether that is news.
func (c *candidacy) refused(bid *request) bool {
	state := bid.state
	c.learn(state.Term, state.TTL)
	if c.preempts {
		c.preemption.refused(state, c.candidate.ID, c.clock(), c.timing.ttl)
	}
	if ttl := state.Lease.TTL; ttl != 0 && ttl != c.timing.ttl && ttl != c.otherTTL && !c.isShard() {
		c.otherTTL = ttl
		c.log(slog.LevelWarn, "the leader has another LockTTL; use the same everywhere",
			slog.String("leader", state.Lease.ID), slog.Duration("leaders", ttl), slog.Duration("own", c.timing.ttl))
	}
	news := following{verdict: state.Verdict, term: state.Term}
	if state.Leader != nil {
		news.leader = state.Leader.InstanceID
	}
	event := Event{Kind: Refused, Term: state.Term, Leader: news.leader, Sent: bid.at, State: state}
	c.observe(event)
	if news == c.following {
		return false
	}
	c.following = news
	event.Kind = Following
	c.observe(event)
	switch {
	case state.Verdict == contract.Paused && state.Pause != nil:
		c.log(slog.LevelWarn, "nobody is elected: the election is paused",
			slog.String("by", state.Pause.By), slog.String("since", state.Pause.Since.Format(time.RFC3339)), slog.String("until", endOf(state.Pause)))
	case state.Verdict == contract.Reserved:
		c.log(slog.LevelInfo, "another candidate has the first right to lead", slog.String("candidate", state.Preferred), slog.Duration("remaining", state.Remaining))
	case state.Verdict == contract.Quarantined:
		c.log(slog.LevelInfo, "this election or its store is new, or has lost data; waiting in case an old leader still runs",
			slog.Duration("remaining", state.Remaining))
	case c.leaderProcess.sawDeath(): // which is said once its lease is over
	case news.leader == c.candidate.ID && c.isOwn(state):
		c.log(slog.LevelInfo, "waiting for the end of our own lease, which was lost",
			slog.Int64("term", state.Term), slog.Duration("remaining", state.Remaining))
	case news.leader == c.candidate.ID:
		c.log(slog.LevelWarn, "somebody leads under our own InstanceID: an earlier run of this instance whose lease has not ended yet, our own bid whose answer was late, or a second process with the same InstanceID",
			slog.Int64("term", state.Term))
	case state.Remaining < 0:
		c.log(slog.LevelWarn, "following a leader whose lock has no expiry: if it died, delete the key by hand",
			slog.String("leader", news.leader))
	case !c.isShard(): // there are too many of those
		c.log(slog.LevelInfo, "following", slog.String("leader", news.leader), slog.Int64("term", state.Term))
	}
	return true
}

// releaseOwn releases the lease of this instance's last term, if that still stands when it should have
// ended: a store that was frozen renews it when it wakes, and keeps everybody out (F06). Not before,
// since some have only been told to stop when the term was lost, and count on what was left of the lease.
func (c *candidacy) releaseOwn(ctx context.Context, stands contract.Lease) (released bool) {
	last := c.last
	if last == nil || stands.Claim != last.granted.Claim || c.clock().mono < last.lease.deadline.plus(c.timing.margin).mono {
		return false
	}
	return c.releaseOnce(ctx, last.granted, contract.End{Reason: contract.ReasonExpired}, c.timing.heartbeat) == nil
}

// isOwn reports whether the last term was this instance's own.
func (c *candidacy) isOwn(state contract.State) bool {
	last := c.last
	return last != nil && state.Term == last.granted.Term
}

// endOf tells people when a pause ends.
func endOf(pause *contract.Pause) string {
	if pause.Until.IsZero() {
		return "somebody resumes"
	}
	return pause.Until.Format(time.RFC3339)
}

// following is what a follower last reported, so that it reports changes only.
type following struct {
	verdict contract.Verdict
	leader  string
	term    int64
}

// learn keeps the highest term heard of, and the TTL of its lease: what a store
// that lost its memory has to be told (F12, F24).
func (e *Election) learn(term int64, ttl time.Duration) {
	switch {
	case term > e.seenTerm:
		e.seenTerm, e.seenTTL = term, ttl
	case term == e.seenTerm:
		e.seenTTL = max(e.seenTTL, ttl)
	}
}

// preemption is what a candidate knows of the leaders that it has had asked to step down.
// One that asks and is not elected then, since it doesn't hear of the vacancy in time,
// must not go on to depose whoever is: each time costs a while without a leader.
type preemption struct {
	term   int64   // whose leader is asked; 0 for none
	inVain int     // how often somebody else was elected then
	from   instant // when it may ask again

	resigned bool // its own last term; until it is elected again
}

// mayAsk reports whether a bid may preempt: not before it is known what became of the last
// time. Who has given the lead up, of itself or since it was asked to, does not take it back.
func (p *preemption) mayAsk(now instant) bool {
	return !p.resigned && p.term == 0 && (p.inVain == 0 || now.mono >= p.from.mono)
}

// refused learns from a refusal what has become of the asking.
func (p *preemption) refused(state contract.State, id string, now instant, ttl time.Duration) {
	switch {
	case state.Leader == nil:
	case state.Asked != nil && state.Asked.By == id:
		p.term = state.Term // perhaps by the same bid
	case p.term != 0 && state.Term > p.term:
		p.term, p.inVain = 0, p.inVain+1
		p.from = now.plus(ttl << min(p.inVain, 6))
	default:
		p.term = 0 // the server has forgotten the asking
	}
}

// processWatch watches the leader's process, if that is on this machine: once it is dead, nobody has to
// wait for the end of its lease. See WithCrashTakeover.
type processWatch struct {
	lease contract.Lease // by which it leads
	dead  <-chan struct{}
	end   context.CancelFunc
}

// watch returns the watch over the leader that a refusal has named. It ends this one, unless the leader's
// process is the same.
func (w processWatch) watch(lease contract.Lease, on machine.Machine) processWatch {
	if w.dead != nil && lease.Process == w.lease.Process {
		w.lease = lease
		return w
	}
	w.stop()
	if lease.Process == "" {
		return processWatch{}
	}
	ctx, end := context.WithCancel(context.Background())
	dead := on.Watch(ctx, lease.Process)
	if dead == nil {
		end()
		return processWatch{}
	}
	return processWatch{lease, dead, end}
}

func (w processWatch) stop() {
	if w.end != nil {
		w.end()
	}
}

// sawDeath reports whether the leader has been proved dead.
func (w processWatch) sawDeath() bool {
	select {
	case <-w.dead:
		return true
	default:
		return false
	}
}

// releaseForTheDead releases the lease of a leader that can't do it any more. That leaves a vacancy
// like any other: priorities, a pause and a quarantine still count. A Release touches no lease but
// that one, however late it arrives. If it fails, the next refusal begins another watch.
func (c *candidacy) releaseForTheDead(ctx context.Context) {
	if !c.leaderProcess.sawDeath() {
		return
	}
	lease := c.leaderProcess.lease
	lease.Key, lease.InfoKey = c.candidate.Key, c.candidate.InfoKey
	c.leaderProcess.stop()
	c.leaderProcess = processWatch{}
	if c.releaseOnce(ctx, lease, contract.End{Reason: contract.ReasonDied}, c.timing.heartbeat) == nil {
		c.log(slog.LevelInfo, "the leader's process has died; its lease is over", slog.String("leader", lease.ID), slog.Int64("term", lease.Term))
	}
}

func (e *Election) readLeader(ctx context.Context) (*LeaderInfo, error) {
	read := func(ctx context.Context) (contract.State, error) { return e.store.Read(ctx, e.candidate) }
	state, err := callOnce(ctx, e.otherCalls, newRequest(ctx, func() {}, read))
	switch {
	case err != nil:
		return nil, fmt.Errorf("leaderelection: asking who leads: %w", err)
	case state.Leader == nil:
		return nil, ErrNoLeader
	default:
		return (*LeaderInfo)(state.Leader), nil
	}
}

// awaitLeaderAfter is AwaitLeader, but whoever leads in the given term doesn't count.
func (e *Election) awaitLeaderAfter(ctx context.Context, term int64) (*LeaderInfo, error) {
	sleeper, stopWatching := e.watch(ctx, "")
	defer stopWatching()
	for pause := shortestInterval; ; pause = min(2*pause, e.timing.retry) { // where all is well, somebody leads within milliseconds
		asking, cancel := e.machine.WithTimeout(ctx, e.timing.ttl)
		info, err := e.readLeader(asking)
		cancel()
		if err == nil && info.Term != term || isPermanent(err) {
			return info, err
		}
		if stopped := sleeper.Sleep(ctx, e.timing.jittered(pause)); stopped != nil {
			return nil, errors.Join(stopped, err)
		}
	}
}
