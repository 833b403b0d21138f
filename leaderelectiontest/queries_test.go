package leaderelectiontest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/leaderelectiontest"
)

func TestFakeReportsOneLeaderAtATime(t *testing.T) {
	f := leaderelectiontest.New()
	another := leaderelection.LeaderInfo{InstanceID: "another", Hostname: "elsewhere", Term: 7}
	expect := func(when, want string) {
		t.Helper()
		if id, err := f.GetLeaderID(); id != want || err != nil {
			t.Errorf("%s: GetLeaderID = %q, %v, want %q", when, id, err, want)
		}
	}

	f.SetLeader(&another)
	expect("another instance is the leader", "another")
	if info, err := f.GetLeaderInfo(); err != nil || *info != another {
		t.Errorf("GetLeaderInfo = %+v, %v, want %+v", info, err, another)
	}
	f.BecomeLeader()
	expect("the fake leads", "fake")
	if term := f.Term(); term != 8 {
		t.Errorf("Term() = %d after term 7, want 8", term)
	}
	f.SetLeader(&another)
	expect("SetLeader while the fake leads", "fake")
	f.LoseLeadership()
	expect("after LoseLeadership", "")
	f.SetLeader(&another)
	f.SetLeader(nil)
	expect("SetLeader(nil)", "")
}

func TestFailReads(t *testing.T) {
	f := leaderelectiontest.New()
	f.BecomeLeader()
	down := errors.New("the store is down")
	f.FailReads(down)
	if _, err := f.GetLeaderID(); !errors.Is(err, down) || !f.IsLeader() {
		t.Errorf("GetLeaderID = %v, want %v; IsLeader = %t, want true because it needs no store", err, down, f.IsLeader())
	}
	f.FailReads(nil)
	if id, err := f.GetLeaderID(); id != "fake" || err != nil {
		t.Errorf("after FailReads(nil), GetLeaderID = %q, %v; want \"fake\", nil", id, err)
	}
}

func TestAwaitLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leaderelectiontest.New()
		f.FailReads(errors.New("the store is down"))
		got := make(chan *leaderelection.LeaderInfo, 1)
		go func() {
			info, err := f.AwaitLeader(t.Context())
			must.Be(t, err, nil)
			got <- info
		}()
		synctest.Wait()
		f.FailReads(nil)
		synctest.Wait()
		if len(got) != 0 {
			t.Fatal("AwaitLeader returned while there was no leader")
		}
		f.SetLeader(&leaderelection.LeaderInfo{InstanceID: "another"})
		if info := <-got; info == nil || info.InstanceID != "another" {
			t.Errorf("AwaitLeader = %+v, want another", info)
		}
	})
}

func TestAwaitLeaderReturnsOnCancellationOrPermanentError(t *testing.T) {
	f := leaderelectiontest.New()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := f.AwaitLeader(ctx)
	must.Be(t, err, context.Canceled)
	must.Be(t, err, leaderelection.ErrNoLeader)
	_, err = f.Leader(ctx)
	must.Be(t, err, context.Canceled)
	f.FailReads(&leaderelection.ConfigurationError{Problem: "wrong password"})
	if _, err := f.AwaitLeader(t.Context()); !errors.As(err, new(*leaderelection.ConfigurationError)) {
		t.Errorf("AwaitLeader = %v, want a ConfigurationError", err)
	}
}
