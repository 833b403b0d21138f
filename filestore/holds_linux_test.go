package filestore

import (
	"errors"
	"os"
	"testing"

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
