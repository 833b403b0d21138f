package redisstore_test

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// announced returns the LeaderInfo that programs outside this library see.
func (f *fixture) announced() (info leaderelection.LeaderInfo) {
	f.Helper()
	text, _ := f.do("GET", f.key+":info").(string)
	if text != "" && json.Unmarshal([]byte(text), &info) != nil {
		f.Errorf("the info key holds %q, want a LeaderInfo in JSON", text)
	}
	return info
}

func (l *lease) announce() error {
	_, err := l.try(func(ctx context.Context) (contract.State, error) {
		return contract.State{}, l.store.Announce(ctx, l.held, l.confirmed.Now)
	})
	return err
}

func TestOnlyTryLeadWritesTheInfoKeyAtItsFirstRenewal(t *testing.T) {
	untilCanceled := func(ctx context.Context) error {
		<-ctx.Done()
		return nil
	}
	for _, test := range []struct {
		name       string
		run        func(context.Context, *leaderelection.Election) error
		wantAtOnce string
	}{
		{
			name:       "Start",
			run:        func(ctx context.Context, e *leaderelection.Election) error { return e.Start(ctx) },
			wantAtOnce: "leader",
		},
		{
			name:       "Lead",
			run:        func(ctx context.Context, e *leaderelection.Election) error { return e.Lead(ctx, untilCanceled) },
			wantAtOnce: "leader",
		},
		{
			name: "TryLead",
			run:  func(ctx context.Context, e *leaderelection.Election) error { return e.TryLead(ctx, untilCanceled) },
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			inFakeTime(t, func(f *fixture) {
				mustAnnounce := func(want, when string) {
					synctest.Wait()
					if got := f.announced().InstanceID; got != want {
						f.Errorf("%s, the info key names %q, want %q", when, got, want)
					}
				}
				election := f.election("leader", long)
				go func() { _ = test.run(f.Context(), election) }()
				mustAnnounce(test.wantAtOnce, "at the start of the term")
				if !election.IsLeader() {
					f.Error("got no leader at once, want one")
				}
				time.Sleep(long / 4)
				mustAnnounce("leader", "after one heartbeat")
				must.Succeed(f, election.Stop())
				mustAnnounce("", "after the term")
				if f.do("EXISTS", "") != int64(0) {
					f.Error("got a key with an empty name, want none")
				}
			})
		})
	}
}

func TestAnnouncementOfTheHighestTermWins(t *testing.T) {
	inFakeTime(t, func(t *fixture) {
		old := t.candidate("old", long).win()
		must.Succeed(t, old.announce())
		if got := t.announced(); got.InstanceID != "old" || got.Term != old.held.Term || !got.StartedAt.Equal(old.held.Since) {
			t.Errorf("got announcement %+v, want instance old in term %d since %v", got, old.held.Term, old.held.Since)
		}
		if left := t.admin.PTTL(t.Context(), "jobs:info").Val(); left <= 0 || left > long {
			t.Errorf("the info key expires in %v, want a TTL in (0, %v]", left, long)
		}

		// The leader retracts its announcement.
		old.release()
		must.Succeed(t, old.store.Retract(t.Context(), old.held))
		if got := t.announced(); got.InstanceID != "" {
			t.Errorf("got announcement %+v after Retract, want none", got)
		}
		// The next leader overwrites a late announcement.
		must.Succeed(t, old.announce())
		next := t.candidate("next", long).win()
		must.Succeed(t, next.announce())
		// The old leader can neither overwrite nor retract the new announcement.
		must.Succeed(t, old.announce())
		must.Succeed(t, old.store.Retract(t.Context(), old.held))
		if got := t.announced(); got.InstanceID != "next" {
			t.Errorf("got announcement %+v, want instance next", got)
		}
		// The same holds for terms that differ in the number of digits.
		giant := *next
		giant.held.Term = 1<<62 + 1
		must.Succeed(t, giant.announce())
		must.Succeed(t, next.announce())
		if got := t.announced(); got.Term != 1<<62+1 {
			t.Errorf("got announced term %d, want %d", got.Term, giant.held.Term)
		}
	})
}

func TestInspectShowsTheElection(t *testing.T) {
	inFakeTime(t, func(t *fixture) {
		first := t.candidate("first", long).win()
		t.candidate("second", long).expectRefused("while first leads")
		began := time.Now()
		time.Sleep(time.Second)
		first.release()
		found, err := t.store.Inspect(t.Context(), t.key, 10)
		if err != nil || found.Verdict != contract.Vacant || len(found.Members) != 1 || found.Members[0].ID != "second" || len(found.Terms) != 1 {
			t.Fatalf("Inspect = %+v, %v; want a vacant election with the member \"second\" and one term", found, err)
		}
		if term := found.Terms[0]; term.Began.Sub(began).Abs() > tolerance || term.Ended.Sub(began.Add(time.Second)).Abs() > tolerance {
			t.Errorf("got a term from %v to %v, want one second starting at %v", term.Began, term.Ended, began)
		}
	})
}
