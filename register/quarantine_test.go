package register_test

import (
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

func TestEndQuarantine(t *testing.T) {
	t.Parallel()
	const long = 10 * time.Hour
	end := register.AdminRule(contract.AdminRequest{Kind: contract.RequestEndQuarantine, By: "alice"})
	waits := with(quarantined, func(e *register.Entry) { e.Quarantine, e.SeenTTL, e.Age = long, long, time.Minute })
	dead := with(led, func(e *register.Entry) { e.Lease, e.TTL, e.Age = long, long, time.Minute })
	expect(t, []ruleCase{
		{"a quarantine that has just begun", aged(waits, time.Minute-1), end, contract.Quarantined, ""},
		{"a leader that has just renewed", aged(dead, time.Minute-1), end, contract.Held, ""},
		{"another program's lock", with(waits, func(e *register.Entry) { e.Foreign = locked.Foreign }), end, contract.Held, ""},
		{"no wait", aged(released, time.Hour), end, contract.Vacant, ""},
	})
	if c, verdict, _ := end(withMemory(dead, 0)); verdict != contract.Quarantined || c.Quarantine != long || c.Claim != "a" {
		t.Errorf("on a server that has since lost data: got %v, %+v, want a new quarantine", verdict, c)
	}
	for name, test := range map[string]struct {
		entry  register.Entry
		reason string // why the term ended; "" if it had already ended
		next   int64
	}{
		"a quarantine":               {waits, "", 9},
		"a dead leader":              {with(dead, func(e *register.Entry) { e.Named = true }), contract.ReasonDied, 6},
		"a quarantine after a lease": {with(waits, func(e *register.Entry) { e.Claim, e.Lease = "a", ttl }), contract.ReasonExpired, 9},
	} {
		c, verdict, _ := end(test.entry)
		if verdict != contract.Granted || !c.Stamped || !c.Vacant || c.Claim != "" || c.TTL+c.SeenTTL != 0 || c.AdminState != (register.AdminState{}) {
			t.Fatalf("%s: got %v, %+v, want granted and a free lease", name, verdict, c)
		}
		first, last := c.Events[0], c.Events[len(c.Events)-1]
		if first.Reason != test.reason || (first.By == "alice") == (test.reason == contract.ReasonExpired) || last.Kind != "end-quarantine" || last.By != "alice" {
			t.Errorf("%s: the history has %+v, want reason %q and alice's end-quarantine", name, c.Events, test.reason)
		}
		after, bid := with(nothing, func(e *register.Entry) { e.Record = c.Record }), bidOf("B")
		bid.SeenTerm, bid.SeenTTL = 5, long
		if c, verdict, _ := register.AcquireRule(bid, "")(after); verdict != contract.Granted || c.Term != test.next {
			t.Errorf("%s: bid by a follower that remembers the long TTL: got %v, %+v, want the next term granted", name, verdict, c)
		}
		if _, verdict, _ := register.RenewRule(leaseOf("A", 5))(after); verdict != contract.Lost {
			t.Errorf("%s: renewal by the old leader: got %v, want lost", name, verdict)
		}
	}
	if c, _, _ := end(with(waits, func(e *register.Entry) { e.Pause = &contract.Pause{By: "bob"} })); c.Vacant || c.Pause == nil {
		t.Errorf("during a pause: got %+v, want the pause kept and Vacant false", c)
	}
}

func TestF39PreemptionStampedInTheFutureDelaysOnlyBriefly(t *testing.T) {
	t.Parallel()
	bid := ranked("C", 5)
	bid.Preempts = true
	for ahead, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		c, _, _ := register.FollowRule(bid)(with(led, func(e *register.Entry) {
			e.Preempted = &register.Preempted{Priority: 5, At: start.Add(ahead), Wait: time.Minute}
		}))
		if preempts := c.StepDown != nil; preempts != want {
			t.Errorf("%v ahead: got preempts %v, want %v", ahead, preempts, want)
		}
	}
}

// After a second loss, the record may be all that remembers a long lease or a high term.
func TestF24NewQuarantineKeepsWhatTheRecordKnows(t *testing.T) {
	const (
		long    = time.Hour
		highest = 9
	)
	for name, test := range map[string]struct {
		rule register.RuleFunc
		age  time.Duration
	}{
		"bid":            {rule: register.AcquireRule(bidOf("B"), "")},
		"renewal":        {rule: register.RenewRule(leaseOf("B", 6))},
		"forget":         {rule: register.ForgetRule(false), age: long},
		"end-quarantine": {rule: register.AdminRule(contract.AdminRequest{Kind: contract.RequestEndQuarantine}), age: contract.Silence},
	} {
		for _, r := range []register.Record{{TTL: long}, {SeenTTL: long}} {
			r.Term = 5
			r.SeenTerm = highest
			r.Quarantine = long
			c, _, _ := test.rule(register.Entry{Record: r, Age: test.age})
			if c == nil || c.Quarantine != long || c.SeenTerm != highest {
				t.Errorf("%s on %+v: got %+v, want a quarantine of %v and SeenTerm %d", name, r, c, long, highest)
			}
		}
	}
}

// Otherwise one mistyped TTL would lengthen every later quarantine.
func TestF24GrantForgetsWhatTheQuarantineKnew(t *testing.T) {
	c, _, _ := register.AcquireRule(bidOf("B"), "")(aged(quarantined, ttl))
	if c == nil || !c.Leads || c.SeenTTL != 0 || c.SeenTerm != 0 {
		t.Errorf("got %+v, want a grant without SeenTTL and SeenTerm", c)
	}
}
