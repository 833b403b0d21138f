//go:build linux || darwin

package mysqlstore_test

import (
	"crypto/rand"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/register"
)

// Such a write counts as a conflict, but its request must still succeed, and take effect only once.
func TestF07WriteIsReplacedBeforeItIsReadBack(t *testing.T) {
	t.Parallel()
	server := start(t)
	other := mysqlstore.NewRegister(open(t, address(server.Addr())))
	load := func(s fixture) register.Entry {
		entry, err := other.Load(s.Context(), s.Key, register.Requester{})
		must.Succeed(s, err)
		return entry
	}
	// replaceNext rewrites the record of the next write, as a follower does to store its priority.
	replaceNext := func(s fixture) (written *register.Entry) {
		written = new(register.Entry)
		mysqlstore.AfterPartialWrite(s, func() {
			*written = load(s)
			_, swapped, err := other.Swap(s.Context(), s.Key, register.Change{Record: written.Record, Version: written.Version})
			if err != nil || !swapped {
				s.Errorf("replacing the record returned %v, %v; want true, nil", swapped, err)
			}
		})
		return written
	}
	run := func(name string, test func(fixture, contract.Lease)) {
		t.Run(name, func(t *testing.T) {
			s := fixtureOn(t, server).AfterQuarantine()
			test(s, s.Acquire(time.Hour))
		})
	}

	run("Grant", func(s fixture, previous contract.Lease) {
		s.Release(previous)
		written := replaceNext(s)
		lease, verdict := s.Bid("next", time.Hour)
		if verdict != contract.Granted || lease.Term != written.Term || load(s).Stamp != written.Stamp {
			s.Errorf("got %v in term %d, want term %d granted and not extended", verdict, lease.Term, written.Term)
		}
		s.ExpectHeld("after the grant")
		s.ExpectRenewal(lease, "after the grant")
	})
	run("Renewal", func(s fixture, lease contract.Lease) {
		before := load(s)
		written := replaceNext(s)
		s.ExpectRenewal(lease, "that was replaced")
		if written.Stamp <= before.Stamp {
			s.Errorf("the replaced record has the stamp %d, want one after %d", written.Stamp, before.Stamp)
		}
		s.ExpectRenewal(lease, "after one that was replaced")
	})
	run("ReleaseOfAJob", func(s fixture, lease contract.Lease) {
		written := replaceNext(s)
		must.Succeed(s, s.Store.Release(s.Context(), lease, contract.End{Done: &contract.Outcome{Per: time.Hour}}))
		bid := contract.Bid{Candidate: lease.Candidate, Claim: rand.Text(), Job: contract.Job{Per: time.Hour}}
		state, err := s.Store.Acquire(s.Context(), bid)
		if err != nil || written.Run == nil || state.Verdict != contract.Done || state.Run.Term != lease.Term {
			s.Errorf("the next bid got %v with the run %+v, %v; want done in term %d", state.Verdict, state.Run, err, lease.Term)
		}
	})
	run("AdminRequest", func(s fixture, lease contract.Lease) {
		written := replaceNext(s)
		state, err := s.Store.Administer(s.Context(), s.Key, contract.AdminRequest{Kind: contract.RequestStepDown, By: "admin", Term: lease.Term})
		if err != nil || written.StepDown == nil || state.Verdict != contract.Granted || state.StepDown == nil {
			s.Errorf("got %v with the request %+v, %v; want a granted step-down", state.Verdict, state.StepDown, err)
		}
	})
}

func TestWriteOfAPartlyWrittenBatchIsReadBack(t *testing.T) {
	t.Parallel()
	s := fixtureOn(t, start(t)).AfterQuarantine()
	r := mysqlstore.RegisterOf(s)
	entry, err := r.Load(t.Context(), s.Key, register.Requester{})
	must.Succeed(t, err)
	mysqlstore.AfterPartialWrite(s, func() {})
	if _, swapped, err := r.Swap(t.Context(), s.Key, register.Change{Record: entry.Record, Version: entry.Version}); err != nil || !swapped {
		t.Errorf("Swap returned %v, %v; want true, nil", swapped, err)
	}
}

func TestGrantRestoresADeletedTerm(t *testing.T) {
	t.Parallel()
	s := fixtureOn(t, start(t)).AfterQuarantine()
	execute(t, s.DB, "DELETE FROM leader_terms")
	lease := s.Acquire(time.Hour)
	if got := sqltest.QueryInt(t, s.DB, "SELECT term FROM leader_terms"); int64(got) != lease.Term {
		t.Errorf("leader_terms has term %d, want %d", got, lease.Term)
	}
}

// The leader's own Commit locks the term when the first renewal after a restart arrives in a batch.
func TestRenewalOnANewServerWaitsOnlyForAWrongTerm(t *testing.T) {
	t.Parallel()
	server := start(t)
	for _, isTermWrong := range []bool{false, true} {
		s := fixtureOn(t, server).AfterQuarantine()
		lease := s.Acquire(time.Second)
		execute(t, s.DB, "UPDATE leader_elections SET server = NULL WHERE election <> ''")
		if isTermWrong {
			execute(t, s.DB, "UPDATE leader_terms SET term = 1")
		}
		s.Store = mysqlstore.New(open(t, address(server.Addr())+"?innodb_lock_wait_timeout=1"))
		mysqlstore.AfterPartialWrite(s, func() {})
		unlock := lock(t, s.DB, "BEGIN", "SELECT * FROM leader_terms LOCK IN SHARE MODE")
		state, err := s.Store.Renew(t.Context(), lease)
		if isRenewed := err == nil && state.Verdict == contract.Granted; isRenewed == isTermWrong {
			t.Errorf("the renewal returned %v, %v; want a lock timeout: %v", state.Verdict, err, isTermWrong)
		}
		unlock()
	}
}
