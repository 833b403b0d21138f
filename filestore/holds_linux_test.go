package filestore

import (
	"errors"
	"os"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// overtakeRenewal renews the lease twice. The first renewal waits for the disk until the second one
// and then meanwhile have finished. That happens if a term ends during a renewal, or if a slow
// renewal is hedged.
func (c *candidate) overtakeRenewal(meanwhile func()) {
	c.at("renamed", func() {
		c.expectRenewal(contract.Granted)
		meanwhile()
	})
	c.expectRenewal(contract.Granted)
}

func TestOvertakenRenewalStartsNoQuarantine(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	leader := newCandidate(t, dir, "leader").expectBid(contract.Granted)
	leader.overtakeRenewal(func() {})
	leader.expectRenewal(contract.Granted)
	leader.release()
	newCandidate(t, dir, "successor").expectBid(contract.Granted)
}

func TestOvertakenRenewalFinishesAfterTheRelease(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	leader := newCandidate(t, dir, "leader").expectBid(contract.Granted)
	leader.overtakeRenewal(func() { leader.release() })
	newCandidate(t, dir, "successor").expectBid(contract.Granted)
}

// After two more terms, the record no longer accounts for the first leader's mark.
func TestRenewalFinishesAfterOtherTerms(t *testing.T) {
	t.Parallel()
	for name, expired := range map[string]bool{"within the TTL": false, "after the TTL": true} {
		t.Run(name, func(t *testing.T) {
			dir := fastDir(t)
			leader := newCandidate(t, dir, "leader").expectBid(contract.Granted)
			leader.at("renamed", func() {
				leader.release()
				newCandidate(t, dir, "second").expectBid(contract.Granted).release()
				newCandidate(t, dir, "third").expectBid(contract.Granted).release()
				if expired {
					leader.later()
				}
			})
			_, _ = leader.Renew(t.Context(), leader.lease) // the leader has abandoned this request
			newCandidate(t, dir, "fourth").expectBid(contract.Granted)
		})
	}
}

func TestOverlappingRenewalsFinishInOrder(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	leader := newCandidate(t, dir, "leader").expectBid(contract.Granted)
	secondWritten := make(chan struct{})
	firstFinished := make(chan struct{})
	second := make(chan error, 1)
	leader.at("written", func() {
		leader.at("written", func() {
			close(secondWritten)
			<-firstFinished
		})
		go func() {
			_, err := leader.Renew(t.Context(), leader.lease)
			second <- err
		}()
		select {
		case <-secondWritten:
		case err := <-second:
			t.Fatalf("the second renewal returned %v, want it to write", err)
		}
	})
	leader.expectRenewal(contract.Granted)
	close(firstFinished)
	must.Succeed(t, <-second)

	leader.expectRenewal(contract.Granted)
	leader.release()
	newCandidate(t, dir, "successor").expectBid(contract.Granted)
}

func TestLostBidLeavesNoHold(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	loser := newCandidate(t, dir, "loser").expectBid(contract.Granted).release()
	loser.at("staged", func() { newCandidate(t, dir, "winner").expectBid(contract.Granted) })
	loser.expectBid(contract.Held)
	if got := len(loser.directory.holds); got != 0 {
		t.Errorf("the store remembers %d leases, want none", got)
	}
}

func TestUnconfirmedGrantLeavesNoMark(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	bidder := newCandidate(t, dir, "bidder")
	bidder.at("written", func() { must.Succeed(t, os.RemoveAll(dir)) })
	_, err := bidder.bid(contract.Job{})
	if err == nil {
		t.Fatal("the bid succeeded, want an error because its record was deleted")
	}
	newCandidate(t, dir, "newcomer").expectBid(contract.Granted)
}

// The restored lease seems to have expired, but the leader relies on the later renewal.
func TestF15OvertakenRenewalIsRestored(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	leader := newCandidate(t, dir, "leader").expectBid(contract.Granted)
	var restore func() error
	leader.at("written", func() {
		restore = backUp(t, dir)
		leader.later().expectRenewal(contract.Granted)
	})
	_, _ = leader.Renew(t.Context(), leader.lease) // the leader has abandoned this request
	must.Succeed(t, errors.Join(os.Remove(filesOf(t, dir, headPrefix)[0]), restore()))
	newCandidate(t, dir, "newcomer").later().expectBid(contract.Quarantined)
}

// The rival shares the Store, so its grant cancels the hold of the slow renewal.
func TestF15CanceledRenewalReplacesARestoredRecord(t *testing.T) {
	t.Parallel()
	for name, hedged := range map[string]bool{"alone": false, "while another renewal starts": true} {
		t.Run(name, func(t *testing.T) {
			dir := fastDir(t)
			slow := newCandidate(t, dir, "slow").expectBid(contract.Granted)
			rival := newCandidate(t, dir, "rival")
			rival.Store = slow.Store
			slow.at("staged", func() {
				restore := backUp(t, dir)
				rival.shiftClocks(func(r *reading) { r.Uptime += 2 * time.Hour })
				rival.expectBid(contract.Granted).release()
				must.Succeed(t, errors.Join(os.Remove(filesOf(t, dir, headPrefix)[0]), restore()))
				if hedged {
					slow.directory.election(key).reserveHold(slow.lease.Claim)
				}
			})
			state, err := slow.Renew(t.Context(), slow.lease)
			if err == nil && state.Verdict == contract.Granted {
				t.Error("the renewal was granted, want it refused because the lease has no mark")
			}
		})
	}
}
