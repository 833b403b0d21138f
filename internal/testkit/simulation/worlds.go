package simulation

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/sqlpool"
)

// hardship is what is worse in a world than in the usual one.
type hardship struct {
	faults []string // of which each plan has up to six more
	spared []string // which no plan has
	set    func(p *Plan, dice *rand.Rand)
}

// Faults that belong together.
var (
	losesData = []string{
		"server restarts empty", "server rolled back", "server fails over to a replica", "flushed", "restored from long ago",
		"to a replica and back",
	}
	otherLocks = []string{"lock taken the old way", "lock taken from the leader"}
	late       = []string{"requests very late", "answers very late", "repeated very late", "requests are late", "answers are late"}
	frozen     = []string{"frozen as it asks", "frozen as it hears", "suspended as it asks", "suspended as it hears", "paused", suspended}
	people     = []string{
		"stopped", "resigns", "asked to step down", "asked to step down for", "elections paused", "elections paused, not the leader",
		"forgotten", "resumed", "work returns", "slow to stop", "callbacks are slow",
	}
	anything = slices.Concat(late, frozen, losesData, people)
)

// Reverted names the world in which the server reverts to older data without detecting it. This
// violates the single-leader guarantee for one heartbeat.
const Reverted = "reverted"

// crashing is the world in which no candidate may preempt twice within a minute.
const crashing = "crashing"

var worlds = map[string]hardship{
	"usual":    {},
	"aimed":    {set: (*Plan).aim},
	"late":     {faults: late},
	"frozen":   {faults: slices.Concat(frozen, []string{"clock forward"}), set: (*Plan).mayDoubt},
	"steered":  {faults: people, set: func(p *Plan, dice *rand.Rand) { p.rank(dice); p.deafen(dice) }},
	"jobs":     {faults: slices.Concat(people, frozen, late), set: (*Plan).doJobs},
	"timings":  {faults: slices.Concat(late, frozen), spared: losesData, set: (*Plan).differ},
	"restored": {faults: slices.Concat(losesData, losesData, late, []string{"paused", "resigns", "resigns", "renews late", "renews late"}), set: (*Plan).mayDoubt},
	"parted":   {faults: slices.Concat(slices.Repeat([]string{"primary cut off"}, 3), late, frozen)},
	"copied":   {faults: []string{copied}, spared: slices.Concat(losesData, otherLocks, []string{serverBack, "server restarts with its data"})}, // in a quarantine, copies look alike
	"hangs": {faults: slices.Concat([]string{"work hangs", "work hangs", "work hangs", "slow to stop", "slow to stop", "clock forward"}, frozen), set: func(p *Plan, dice *rand.Rand) {
		p.Watchdog = p.TTL / oneOf(dice, time.Duration(1), 2, 4)
		p.mayDoubt(dice)
	}},
	crashing: {
		faults: []string{"crashes whenever it leads", "crashes whenever it leads", "clock forward"},
		spared: slices.Concat(losesData, []string{serverBack, "forgotten"}), // the record would forget who has preempted
		set:    (*Plan).rank,
	},
	"twins":  {faults: anything, set: func(p *Plan, _ *rand.Rand) { p.Twins = true }},
	"short":  {faults: anything, set: func(p *Plan, _ *rand.Rand) { p.scale(0.1) }},
	"long":   {faults: anything, set: func(p *Plan, _ *rand.Rand) { p.scale(20000) }},
	Reverted: {faults: []string{"server's machine reverted", "crash for good", "stopped"}},
	"young": {
		faults: slices.Concat([]string{"restarts twice", "restarts twice", "server restarts with its data"}, losesData),
		set:    func(p *Plan, _ *rand.Rand) { p.FreshServer = true },
	},
	"clocks": {
		faults: []string{"server's clock goes ahead", "server's clock goes ahead", serverBack, "clock forward", clockBack, "server restarts with its data", "crash"},
		set:    (*Plan).mayDoubt,
	},
	"old-lock": {
		faults: slices.Concat(late, frozen, []string{"lock taken the old way", "lock taken the old way", "crash"}),
		spared: slices.Concat(losesData, []string{"lock taken from the leader", serverBack}),
	},
	"clockless": {
		faults: slices.Concat(late, frozen, people), spared: slices.Concat(losesData, otherLocks, []string{serverBack}),
		set: func(p *Plan, _ *rand.Rand) { p.Clockless = true },
	},
	"shared": {
		faults: slices.Concat(late, losesData, people), spared: slices.Concat(frozen, []string{"crash", "crash for good", "clock forward", clockBack}),
		set: func(p *Plan, dice *rand.Rand) { p.Shared = true; p.rank(dice) },
	},
	"older": {faults: slices.Concat(people, late, losesData), set: func(p *Plan, dice *rand.Rand) {
		if p.Older = true; dice.IntN(2) == 0 {
			p.doJobs(dice)
		}
	}},
	"marks": {
		faults: slices.Concat(anything, slices.Repeat([]string{"sleeps through a restore"}, 12)),
		spared: []string{clockBack}, // any leader may be suspended: see tellSuspensions
		set: func(p *Plan, dice *rand.Rand) {
			if p.Doubts = true; dice.IntN(3) == 0 {
				p.aim(dice)
			}
			p.onSQL()
		},
	},
	"raft": {
		faults: slices.Concat(anything, slices.Repeat([]string{"server restarts with its data"}, 8)),
		set: func(p *Plan, dice *rand.Rand) {
			if dice.IntN(2) == 0 {
				p.aim(dice)
			}
			p.onEtcd()
		},
	},
	"calendar": {faults: slices.Concat(people, frozen, late), spared: []string{serverBack}, set: (*Plan).doHourlyJobs},
	"schedules": {faults: slices.Concat(people, frozen, late), spared: []string{serverBack}, set: func(p *Plan, dice *rand.Rand) {
		p.doHourlyJobs(dice)
		p.MixedSchedules, p.ZoneOffset = true, oneOf(dice, -8*time.Hour, 9*time.Hour, 330*time.Minute)
	}},
	"overlapping": {faults: slices.Concat(people, frozen, late), set: func(p *Plan, dice *rand.Rand) {
		p.JobPer, p.Slowness, p.Overlaps = p.TTL/oneOf(dice, time.Duration(1), 2, 4), 0, true
	}},
	"blackout": {set: func(p *Plan, dice *rand.Rand) {
		p.doJobs(dice)
		p.Faults, p.HeedsContext, p.Latency = nil, true, min(p.Latency, p.Heartbeat/40)
		p.Blackout = 2*p.TTL + time.Duration(dice.Int64N(int64(p.TTL)))
	}},
	"unrecorded": {
		faults: slices.Concat(slices.Repeat([]string{"cut off as its job ends"}, 12), late, []string{"server restarts with its data", "server frozen", "paused"}),
		spared: []string{serverBack},
		set: func(p *Plan, dice *rand.Rand) {
			if dice.IntN(2) == 0 {
				p.doHourlyJobs(dice)
				p.scale(0.25) // so that Once gives up, and is called again, within one hour
				p.JobPer = time.Hour
				return
			}
			p.doJobs(dice)
			p.onAnyServer(dice)
		},
	},
	"stuck": {faults: []string{"hangs whenever it leads"}, set: func(p *Plan, dice *rand.Rand) {
		p.Watchdog = p.TTL / oneOf(dice, time.Duration(1), 2, 4)
		p.rank(dice)
		p.onAnyServer(dice)
	}},
	"mistyped":  {faults: slices.Concat(anything, slices.Repeat([]string{mistyped, "crash"}, 5)), set: (*Plan).mistype},
	"databases": {faults: slices.Concat(people, late), spared: losesData, set: (*Plan).addDatabase},
	"elections": {faults: slices.Concat(people, late, frozen), set: (*Plan).addElections},
	"all": {
		faults: slices.Concat(anything, otherLocks, []string{"primary cut off", "restarts twice"}),
		set:    func(p *Plan, dice *rand.Rand) { p.mayDoubt(dice); p.rank(dice) },
	},
}

// Worlds lists the names of the worlds in which all guarantees hold.
var Worlds = slices.DeleteFunc(slices.Sorted(maps.Keys(worlds)), func(name string) bool { return name == Reverted })

// NewPlan returns the plan for a seed in the named world, which is one of [Worlds] or [Reverted].
// If name is empty, the seed selects one of Worlds.
func NewPlan(seed uint64, name string) Plan {
	p := usualPlan(seed)
	p.World = cmp.Or(name, Worlds[seed%uint64(len(Worlds))])
	world, dice := worlds[p.World], rand.New(rand.NewPCG(seed, hash(p.World)))
	p.without(world.spared...)
	for n := 1 + dice.IntN(6); n > 0 && len(world.faults) > 0; n-- {
		p.Faults = append(p.Faults, p.newFault(oneOf(dice, world.faults...), dice))
	}
	if world.set != nil {
		world.set(&p, dice)
	}
	slices.SortFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	p.tellSuspensions()
	return p
}

// mayDoubt has the candidates of every other plan take part as leader run does.
func (p *Plan) mayDoubt(dice *rand.Rand) { p.Doubts = dice.IntN(2) == 0 }

// differ has each candidate keep its own time.
func (p *Plan) differ(dice *rand.Rand) {
	p.Slowness, p.Latency = 0, p.Latency/10 // or it is too slow for the shortest lease
	for range p.Candidates {
		ttl := p.TTL / oneOf(dice, time.Duration(1), 1, 2, 3)
		own := Timing{TTL: ttl, Heartbeat: ttl * oneOf(dice, time.Duration(10), 30, 40) / 100, Retry: p.Retry / oneOf(dice, time.Duration(1), 3, 10)}
		own.Margin = ttl * oneOf(dice, time.Duration(4), 10, 25, 45) / 100
		p.Timings = append(p.Timings, own)
	}
}

// rank has them all prefer somebody.
func (p *Plan) rank(dice *rand.Rand) {
	for i := range p.Priorities {
		p.Priorities[i], p.Preempts[i] = dice.IntN(4)-1, dice.IntN(2) == 0
	}
}

// deafen takes the wake-ups from some candidates of every other plan.
func (p *Plan) deafen(dice *rand.Rand) {
	some := dice.IntN(2) == 0
	for range p.Candidates {
		p.Deaf = append(p.Deaf, some && dice.IntN(3) > 0)
	}
}

// aim has a candidate sleep for longer than a lease, the server lose data about when it goes on, and somebody else cut off then.
func (p *Plan) aim(dice *rand.Rand) {
	ttl := func(from, to float64) time.Duration {
		return max(0, time.Duration((from+dice.Float64()*(to-from))*float64(p.TTL)))
	}
	p.Doubts = dice.IntN(4) > 0
	p.Faults = p.Faults[:min(len(p.Faults), dice.IntN(3))]
	for range 1 + dice.IntN(2) {
		sleeper, begins, lasts := dice.IntN(p.Candidates), ttl(0, 2), ttl(0.9, 2.5)
		wakes := begins + lasts
		strikes := func(kind string, who int, at, lasts, by time.Duration) {
			p.Faults = append(p.Faults, Fault{Kind: kind, Who: who, At: at, For: lasts + 1, By: by + 1})
		}
		strikes(oneOf(dice, frozen...), sleeper, begins, lasts, 0)
		for range 1 + dice.IntN(2) {
			strikes(oneOf(dice, losesData...), 0, max(0, wakes-ttl(0, 0.8)), ttl(0, 0.1), ttl(0, 3))
		}
		for other := range p.Candidates {
			if other != sleeper && dice.IntN(2) == 0 {
				strikes(oneOf(dice, "requests are lost", "answers are lost", "black hole", "requests are late", "answers are late", "paused"),
					other, max(0, wakes-ttl(0, 0.9)), ttl(0.2, 1), ttl(0.2, 1.5))
			}
		}
	}
}

// scale has all take so many times as long.
func (p *Plan) scale(by float64) {
	scaled := func(d time.Duration) time.Duration { return time.Duration(float64(d) * by) }
	p.TTL, p.Heartbeat, p.Retry, p.JobPer, p.ReadTimeout = scaled(p.TTL), scaled(p.Heartbeat), scaled(p.Retry), scaled(p.JobPer), scaled(p.ReadTimeout)
	p.Slowness, p.Latency = scaled(p.Slowness), scaled(p.Latency)
	for i, f := range p.Faults {
		p.Faults[i].At, p.Faults[i].For, p.Faults[i].By = scaled(f.At), scaled(f.For), scaled(f.By)
	}
}

func (p *Plan) doJobs(dice *rand.Rand) {
	p.JobPer, p.Slowness = p.TTL*oneOf(dice, time.Duration(1), 2, 4), 0
}

// without removes all faults of these kinds.
func (p *Plan) without(kinds ...string) {
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return slices.Contains(kinds, f.Kind) })
}

// onSQL replaces Redis with a SQL server. Only Redis has the locks of other programs.
func (p *Plan) onSQL() {
	p.Marks = true
	p.without(otherLocks...)
}

// onEtcd replaces Redis with etcd.
func (p *Plan) onEtcd() {
	p.Clockless, p.Raft = true, true
	p.without(slices.Concat(otherLocks, []string{serverBack})...)
}

// onAnyServer chooses Redis, a SQL server or etcd.
func (p *Plan) onAnyServer(dice *rand.Rand) {
	oneOf(dice, func() {}, p.onSQL, p.onEtcd)()
}

// doHourlyJobs makes leases so long that a few hours pass quickly, and spreads the faults over them.
func (p *Plan) doHourlyJobs(dice *rand.Rand) {
	p.scale(float64(oneOf(dice, 10*time.Minute, 20*time.Minute)) / float64(p.TTL))
	p.Calendar, p.JobPer, p.Slowness = true, time.Hour, 0
	for i := range p.Faults {
		p.Faults[i].At *= 3
	}
	p.onAnyServer(dice)
}

// mistype adds a candidate with a LockTTL of 100 hours, and an operator who ends the wait for it.
// Some faults are postponed until the operator's requests can succeed.
func (p *Plan) mistype(dice *rand.Rand) {
	p.EndsQuarantines = true
	p.mayDoubt(dice)
	typo, vacancy := p.newFault(mistyped, dice), p.newFault(oneOf(dice, "asked to step down", oneOf(dice, losesData...)), dice)
	vacancy.At = typo.At + typo.For/4
	others := len(p.Faults)
	p.Faults = append(p.Faults, typo, vacancy)
	p.scale(float64(oneOf(dice, contract.Silence/3, contract.Silence/2, contract.Silence)) / float64(p.TTL))
	for i := range others {
		p.Faults[i].At += oneOf(dice, 0, contract.Silence, 2*contract.Silence)
	}
	p.onAnyServer(dice)
}

// addDatabase adds a second database to the Redis.
func (p *Plan) addDatabase(dice *rand.Rand) {
	p.SecondDatabase, p.KnowsDatabase = true, dice.IntN(2) == 0
}

// addElections has each process run more elections over its store.
func (p *Plan) addElections(dice *rand.Rand) {
	p.OtherElections = 1 + dice.IntN(3)
	if p.onAnyServer(dice); p.Marks { // enough of them to occupy the pool with calls that hang
		p.Pooled, p.HeedsContext, p.OtherElections = true, true, sqlpool.MaxRunning
		p.Faults = append(p.Faults, p.newFault("black hole", dice), p.newFault("stopped", dice))
		p.without(frozen...) // the pool's timers would fire in a paused process
	}
}
