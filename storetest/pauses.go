package storetest

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
)

// laterPauseStays checks that of two pauses, the one that ends later stays, that a request whose
// pause does not stay still stops the leader, and that a resume ends all of them.
func laterPauseStays(t *storeTest) {
	key := t.newElection()
	leader := t.candidate(key, "leader", longTTL)
	leader.win()
	pause := func(request contract.AdminRequest, wantBy string, wantFor time.Duration) {
		t.Helper()
		request.Kind = contract.RequestPause
		t.expect("RequestPause", contract.Granted, func(ctx context.Context) (contract.State, error) {
			return t.open().Administer(ctx, key, request)
		})
		got := t.expect("Renew during a pause", contract.Granted, leader.renew).Pause
		if got == nil || got.By != wantBy || max(got.Until.Sub(got.Since), 0) != wantFor {
			t.Fatalf("after %s's pause for %v: got %+v, want %s's pause for %v (0s means no end)", request.By, request.For, got, wantBy, wantFor)
		}
	}
	pause(contract.AdminRequest{By: "alice", For: time.Hour, KeepLeader: true}, "alice", time.Hour)
	pause(contract.AdminRequest{By: "bob", For: time.Millisecond, KeepLeader: true}, "alice", time.Hour)
	pause(contract.AdminRequest{By: "bob", For: 2 * time.Hour, KeepLeader: true}, "bob", 2*time.Hour)
	pause(contract.AdminRequest{By: "carol", KeepLeader: true}, "carol", 0)
	pause(contract.AdminRequest{By: "dave", For: time.Millisecond}, "carol", 0)
	if stepDown := t.expect("Renew during a pause", contract.Granted, leader.renew).StepDown; stepDown == nil || stepDown.By != "dave" {
		t.Errorf("Renew after a shorter pause without KeepLeader: got StepDown = %+v, want dave's request", stepDown)
	}

	leader.release()
	time.Sleep(pollInterval) // the shortest pause is over
	if granted, err := leader.bid(); granted || err != nil {
		t.Fatalf("Acquire during a pause: got granted=%t and error %v, want a refusal", granted, err)
	}
	t.expect("RequestResume", contract.Granted, leader.administer(contract.AdminRequest{Kind: contract.RequestResume}))
	leader.win()
}
