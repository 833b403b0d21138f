package formats

import (
	"crypto/rand"
	"reflect"
	"slices"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// Server is a newly started database server.
type Server struct {
	contract.Store
	Save func() []byte // dumps the data that an election left on the server
	Load func([]byte)  // loads such a dump into the server

	ListsFollowers bool // the member list is stored and survives a restart
}

const (
	ttl      = 2 * time.Second
	patience = time.Minute
	decades  = 50 * 365 * 24 * time.Hour // for what must not be over when a test reads it
)

// Election checks that a store can continue the election that earlier releases saved in the named
// example.
func Election(t *testing.T, name string, start func(t *testing.T) Server) {
	t.Helper()
	each(t, name, func(t *testing.T) []byte {
		server := start(t)
		election{T: t, Server: server, key: "removed"}.remove()
		election{T: t, Server: server, key: "nightly"}.begin()
		return server.Save()
	}, func(t *testing.T, format int, text []byte) {
		server := start(t)
		server.Load(text)
		election{t, server, "removed", format}.expectRemoved()
		election{t, server, "nightly", format}.goOn()
	})
}

type election struct {
	*testing.T
	Server
	key    string
	format int // of the example
}

// remove leaves what a store keeps of an election that it was told to forget.
func (e election) remove() {
	must.Succeed(e.T, e.Release(e.Context(), e.win("only"), contract.End{Reason: "stopped"}))
	e.steer(contract.Order{Kind: contract.OrderForget, By: "alice"})
}

func (e election) expectRemoved() {
	if found, err := e.Inspect(e.Context(), e.key, 10); err != nil || found.Leader != nil || len(found.Terms) > 0 {
		e.Errorf("of an election that was removed, there is %+v, %v", found, err)
	}
}

// stopped is a run that did not do the job.
var stopped = contract.Outcome{Failed: true, Undone: true, Result: "stopped", Per: decades}

// begin has done all that leaves traces. In the end there is a leader, and a pause.
func (e election) begin() {
	worker := e.win("worker")
	done := &contract.Outcome{Result: "exit status 0", Per: decades}
	must.Succeed(e.T, e.Release(e.Context(), worker, contract.End{Reason: "the job is done", Drained: time.Millisecond, Done: done}))
	e.steer(contract.Order{Kind: contract.OrderPause, By: "alice", For: time.Hour})
	e.steer(contract.Order{Kind: contract.OrderResume, By: "bob"})

	first := e.win("first")
	e.steer(contract.Order{Kind: contract.OrderStepDown, By: "carol"})
	must.Succeed(e.T, e.Release(e.Context(), first, contract.End{Reason: "asked to step down", Undone: new(stopped)}))

	last := e.win("last")
	must.Succeed(e.T, e.Announce(e.Context(), last, last.Since))
	follower := e.candidate("follower")
	follower.Priority, follower.Retry = 5, decades
	if state, err := e.Acquire(e.Context(), contract.Bid{Candidate: follower, Claim: "follower"}); err != nil || state.Verdict != contract.Held {
		e.Fatalf("follower's Acquire = %v, %v, want held", state.Verdict, err)
	}
	e.steer(contract.Order{Kind: contract.OrderPause, By: "dave", KeepLeader: true})
}

// goOn expects what began to be known, and to hold.
func (e election) goOn() {
	if state := e.bid("next", contract.Job{Per: decades}); state.Verdict != contract.Done {
		e.Errorf("a bid for the job that was done is answered %v", state.Verdict)
	}
	if state := e.bid("next", contract.Job{}); state.Verdict != contract.Paused || state.Pause.By != "dave" {
		e.Errorf("in the pause, a bid is answered %v, %+v", state.Verdict, state.Pause)
	}
	e.steer(contract.Order{Kind: contract.OrderResume, By: "erin"})
	last := e.inspect() // before the next term: etcdstore then forgets what is a month old
	next := e.win("next")
	if next.Term <= last {
		e.Errorf("term %d is followed by term %d", last, next.Term)
	}
	must.Succeed(e.T, e.Announce(e.Context(), next, next.Since))
}

// inspect expects the whole history, and returns the last term. What a server has counted itself is
// left out: moments, and terms.
func (e election) inspect() (last int64) {
	found, err := e.Inspect(e.Context(), e.key, 10)
	must.Succeed(e.T, err)
	for i := range found.Terms {
		term := &found.Terms[i]
		if i == 0 {
			last, term.End = term.Term, contract.End{} // that it has expired is known to some servers only
		}
		term.Term, term.Began, term.Ended = 0, time.Time{}, time.Time{}
	}
	orders := make([]contract.Order, len(found.Orders))
	for i, record := range found.Orders {
		orders[i] = record.Order
		orders[i].Term = 0
	}
	for i := range found.Present {
		found.Present[i].Until = time.Time{}
	}
	for _, run := range []*contract.Run{found.Run, found.Undone} {
		if run != nil {
			run.Term, run.Began, run.Ended = 0, time.Time{}, time.Time{}
		}
	}
	run := &contract.Run{InstanceID: "worker", Hostname: "host-of-worker", Result: "exit status 0"}
	steppedDown := contract.End{Reason: "asked to step down"}
	if e.format >= 2 {
		run.Per, steppedDown.Done = decades, new(stopped)
		e.same("undone", found.Undone, &contract.Run{InstanceID: "first", Hostname: "host-of-first", Failed: true, Result: "stopped", Per: decades})
	}
	e.same("terms", found.Terms, []contract.TermRecord{
		{InstanceID: "last", Hostname: "host-of-last"},
		{InstanceID: "first", Hostname: "host-of-first", By: "carol", End: steppedDown},
		{InstanceID: "worker", Hostname: "host-of-worker", End: contract.End{
			Reason: "the job is done", Drained: time.Millisecond, Done: &contract.Outcome{Result: "exit status 0", Per: decades},
		}},
	})
	e.same("orders", orders, []contract.Order{
		{Kind: contract.OrderResume, By: "erin"},
		{Kind: contract.OrderPause, By: "dave"},
		{Kind: contract.OrderStepDown, By: "carol"},
		{Kind: contract.OrderResume, By: "bob"},
		{Kind: contract.OrderPause, By: "alice", For: time.Hour},
	})
	e.same("run", found.Run, run)
	if e.ListsFollowers && !slices.Contains(found.Present, contract.Presence{ID: "follower", Priority: 5}) {
		e.Errorf("the follower is missing: %+v", found.Present)
	}
	return last
}

func (e election) same(what string, got, want any) {
	e.Helper()
	if !reflect.DeepEqual(got, want) {
		e.Errorf("%s:\n%s, want\n%s", what, written(e.T, got), written(e.T, want))
	}
}

func (e election) candidate(id string) contract.Candidate {
	return contract.Candidate{Key: e.key, InfoKey: e.key + ":info", ID: id, Hostname: "host-of-" + id, Address: "http://" + id + ":8080", TTL: ttl, Retry: ttl}
}

// bid bids until nobody else leads, or may.
func (e election) bid(id string, job contract.Job) contract.State {
	e.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		state, err := e.Acquire(e.Context(), contract.Bid{Candidate: e.candidate(id), Claim: rand.Text(), Job: job})
		must.Succeed(e.T, err)
		if waits := state.Verdict == contract.Held || state.Verdict == contract.Quarantined || state.Verdict == contract.Reserved; !waits || time.Now().After(deadline) {
			return state
		}
	}
}

func (e election) win(id string) contract.Lease {
	e.Helper()
	state := e.bid(id, contract.Job{})
	if state.Verdict != contract.Granted {
		e.Fatalf("the bid of %s is answered %v", id, state.Verdict)
	}
	lease := state.Lease
	lease.Candidate = e.candidate(id) // which has the names of the election
	return lease
}

func (e election) steer(order contract.Order) {
	e.Helper()
	if state, err := e.Steer(e.Context(), e.key, order); err != nil || state.Verdict != contract.Granted {
		e.Fatalf("%v is answered %v, %v", order.Kind, state.Verdict, err)
	}
}
