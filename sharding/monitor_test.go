package sharding

import (
	"context"
	"slices"
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

func TestMonitor(t *testing.T) {
	lease := func(id string, left time.Duration) contract.State {
		state := ledBy(id, 1)
		state.TTL, state.Remaining = 10*time.Second, left
		return state
	}
	healthy, call := lease("b", 9*time.Second), []contract.RequestKind{contract.RequestRollCall}
	for name, test := range map[string]struct {
		prepare  func(f *fixture)
		response contract.State
		err      error
		reads    int
		requests []contract.RequestKind
	}{
		"healthy neighbor": {response: healthy, reads: 1},
		"nearly overdue":   {response: lease("b", 6*time.Second), reads: 2},
		"overdue":          {response: lease("b", 5*time.Second), reads: 1, requests: call},
		"another leader":   {response: lease("c", 9*time.Second), reads: 1, requests: call},
		"no leader":        {reads: 1, requests: call},
		"read error":       {err: errStore, reads: 1},
		"recent roll call": {prepare: func(f *fixture) { f.observe(rollCall(1)) }, reads: 1},
		"outage":           {prepare: func(*fixture) { time.Sleep(time.Minute) }},
		"still starting":   {prepare: func(f *fixture) { f.m.view.settled = false }},
		"no neighbor":      {prepare: func(f *fixture) { f.m.duties.neighbor = "" }},
		"silent member":    {prepare: func(f *fixture) { f.pass(8*time.Second, rollCall(1, "c")) }, response: healthy, reads: 1},
		"dead member": {
			prepare: func(f *fixture) { f.pass(9*time.Second, rollCall(1, "c")) }, response: healthy,
			reads: 1, requests: []contract.RequestKind{contract.RequestRemoveMember},
		},
	} {
		withMember(t, name, func(f *fixture) {
			f.response, f.err = test.response, test.err
			if test.prepare != nil {
				test.prepare(f)
			}
			f.monitorFor(3 * time.Second)
			expect(f, "the number of reads", len(f.reads), test.reads)
			f.mustHaveRequested(test.requests...)
		})
	}
}

func (f *fixture) monitorFor(d time.Duration) {
	ctx, cancel := context.WithTimeout(f.Context(), d)
	defer cancel()
	f.m.monitor(ctx)
}

func TestMonitorSlowsDownAfterAnEarlyRead(t *testing.T) {
	withMember(t, "", func(f *fixture) {
		f.response = ledBy("b", 1)
		f.response.TTL, f.response.Remaining = 10*time.Second, 6*time.Second
		time.AfterFunc(2100*time.Millisecond, func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.response.Remaining = 10 * time.Second
		})
		f.monitorFor(5 * time.Second)
		expect(f, "the number of reads", len(f.reads), 3)
	})
}

// One paused or failing shard must not cause roll calls forever.
func TestMonitorTriesAnotherShardAfterARollCall(t *testing.T) {
	for err, want := range map[error][]string{nil: {"ingest/1", "ingest/2"}, errStore: {"ingest/1", "ingest/1"}} {
		withMember(t, "", func(f *fixture) {
			f.m.duties.neighborShards, f.adminErr = []int{1, 2}, err
			f.monitorFor(5 * time.Second)
			if !slices.Equal(f.reads, want) {
				f.Errorf("if the roll call returns %v, the monitor reads %v, want %v", err, f.reads, want)
			}
		})
	}
}

func TestRemovalOfDeadMembersStopsAtAnError(t *testing.T) {
	for err, want := range map[error]int{nil: 2, errStore: 1} {
		withMember(t, "", func(f *fixture) {
			f.pass(9*time.Second, noBalancer, rollCall(1, "b", "c"))
			f.adminErr = err
			f.m.removeDead(f.Context(), f.m.view)
			expect(f, "the number of requests", len(f.requests), want)
		})
	}
}
