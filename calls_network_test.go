package leaderelection_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// Slow, silent and lossy networks.

func TestF04BlackHole(t *testing.T) {
	silences := map[string]func(*link) fault{
		"the client heeds its ctx":         func(*link) fault { return blackHole },
		"the client does not heed its ctx": func(l *link) fault { return l.hung },
		"F17: it answers with an error":    func(*link) fault { return failing(errLoading) },
	}
	for name, silence := range silences {
		inFakeTime(t, name, func(t *testing.T) {
			// given a leader whose last renewal was sent at a known time
			c, works := leadRecording(t)
			ctx := <-works
			pass(heartbeat)
			deadline := c.link.sent(renew)[0].sent.Add(belief)

			// when nothing answers any more
			c.link.breaks(silence(c.link), everything...)
			<-ctx.Done()

			// then a timer ends the term at the deadline, neither sooner nor later
			if now := time.Now(); !now.Equal(deadline) {
				t.Errorf("the term ended %v after its deadline", now.Sub(deadline))
			}
			c.mustNotLead(t)
			must.Be(t, context.Cause(ctx), leaderelection.ErrLeaseExpired)
		})
	}
}

func TestF04AStoreThatHangsIsNeverHandedMoreThanFourCalls(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		// given a leader, whose program asks questions all the time
		asking, stop := context.WithCancel(t.Context())
		defer stop()
		for range 10 {
			go func() {
				for asking.Err() == nil {
					_, _ = c.Leader(asking)
					time.Sleep(time.Second)
				}
			}()
		}

		// when no call returns, for hours
		c.link.breaks(c.link.hung, everything...)
		pass(3 * time.Hour)

		// then four of them pin a connection, and the others were not made
		if most := c.link.mostEverOpen(); most != 4 {
			t.Errorf("%d calls were open at once, want 4", most)
		}
		must.Be(t, c.events.last(leaderelection.AttemptFailed).Err, contract.ErrStoreStalled)
	})
}

func TestF04ACandidateComesBackWhenTheStoreDoes(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		c.link.breaks(c.link.hung, everything...)
		pass(time.Hour)
		c.mustNotLead(t)

		c.link.heal()
		close(c.link.unblock)
		c.link.unblock = make(chan struct{})
		pass(2 * retry)

		c.mustLead(t)
	})
}

func TestF05AnAcquireCountsFromItsSending(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		// given a candidate whose bid is executed at once and granted late
		c.link.next(acquire, slow(0, heartbeat-time.Second))
		c.link.breaks(blackHole, renew)
		c.start(t).mustNotLead(t)
		sent := c.link.sent(acquire)[0].sent
		pass(heartbeat - time.Second)
		c.mustLead(t)
		c.link.breaks(blackHole, everything...)

		// then the lease is believed in from the sending on
		time.Sleep(time.Until(sent.Add(belief)) - 1)
		c.mustLead(t)
		pass(1)
		c.mustNotLead(t)
	})
}

func TestF05ALateAnswerCountsFromItsOwnRequest(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		// given a leader whose renewal is answered when the next one has been sent
		c.link.breaks(blackHole, everything...)
		c.link.next(renew, slow(0, heartbeat+time.Second))
		pass(2*heartbeat + time.Second)
		sent := c.link.sent(renew)
		if len(sent) < 2 {
			t.Fatalf("%d renewals were sent, want two", len(sent))
		}

		// then the lease is believed in from the first one on
		time.Sleep(time.Until(sent[0].sent.Add(belief)) - 1)
		c.mustLead(t)
		pass(1)
		c.mustNotLead(t)
		pass(heartbeat)
	})
}

// Whoever gives up on a connection that is half made, and begins another, never has one.
func TestLeaderIsElectedSoonAfterConnecting(t *testing.T) {
	for _, takes := range []time.Duration{time.Second, heartbeat + time.Second, ttl + time.Second, 25 * time.Second} {
		inFakeTime(t, takes.String(), func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a")
			c.link.breaks(connecting(takes), everything...)
			c.start(t)

			pass(takes + retry/8)

			c.mustLead(t)
			pass(time.Minute)
			c.mustLead(t)
			mustCount(t, 0, "terms ended", c.events.of(leaderelection.TermEnded))
		})
	}
}

// A lease that has room for two renewals only isn't lost with the first one's connection.
func TestF04OneConnectionGoesSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := leaderelection.Config{InstanceID: "a", HeartbeatInterval: belief / 2}
		c := newCandidateWith(t, memstore.New(), config).start(t).mustLead(t)
		for range 10 {
			c.link.next(renew, blackHole)
			c.passToRenewal()
			pass(belief / 2)
			c.mustLead(t)
		}
	})
}

// Of a store that is slow, and works, a leader needs no more than its lease is long.
func TestLeaderKeepsItsTermWhileTheStoreIsSlow(t *testing.T) {
	for _, takes := range []time.Duration{heartbeat / 2, heartbeat + heartbeat/6, belief/2 - time.Millisecond} {
		inFakeTime(t, takes.String(), func(t *testing.T) {
			store := memstore.New()
			a, b := newCandidate(t, store, "a"), newCandidate(t, store, "b")
			a.link.breaks(late(takes), everything...)
			b.link.breaks(late(takes), everything...)
			a.start(t)
			pass(takes)
			a.mustLead(t)
			b.start(t)

			for range 100 {
				pass(heartbeat)
				a.mustLead(t)
				b.mustNotLead(t)
			}

			// and hands over
			a.cancel()
			pass(4*takes + retry)
			b.mustLead(t)
			b.link.heal()
			pass(ttl)
		})
	}
}

// A bid may take several requests, and a renewal one. When it is granted, little is left of the lease, or nothing.
func TestALeaderKeepsATermWhoseBidTookLong(t *testing.T) {
	for _, bid := range []time.Duration{belief / 2, belief - time.Second, 2 * belief, 2*belief + time.Second/2} {
		inFakeTime(t, bid.String(), func(t *testing.T) {
			const takes = heartbeat + heartbeat/6
			c := newCandidate(t, memstore.New(), "a")
			c.link.breaks(late(takes), everything...)
			c.link.breaks(late(bid), acquire)
			c.start(t)
			pass(bid + takes)
			for range 100 {
				c.mustLead(t)
				pass(heartbeat)
			}
			mustCount(t, 1, "elections", c.events.of(leaderelection.Elected))
			c.link.heal()
			pass(ttl)
		})
	}
}

// Such a lease may have ended, and somebody may have paused the election since.
func TestExpiredGrantIsNotUsedWhileTheElectionIsPaused(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		c.link.breaks(blackHole, acquire)
		c.link.next(acquire, func(_ context.Context, execute func()) error {
			execute()
			time.Sleep(2 * ttl)
			_, err := operator(c.link.store).Pause(context.Background(), time.Hour, false)
			return err
		})
		c.start(t)
		pass(3 * ttl)
		mustCount(t, 0, "elections", c.events.of(leaderelection.Elected))
	})
}

func TestF06BidWithLostResponseIsWithdrawnAndRetried(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		// given a candidate whose first bid is granted, but never answered
		c.link.next(acquire, answerLost)
		c.start(t).mustNotLead(t)
		mustBeHeldBy(t, c.link.store, "a")

		// when the call has timed out
		pass(heartbeat + retry/8)

		// then it leads, by another claim, long before the lost lease would have ended
		c.mustLead(t)
		bids := c.link.sent(acquire)
		if first, last := bids[0], bids[len(bids)-1]; first.claim == last.claim {
			t.Error("it resumed a claim whose outcome it did not know")
		}
		if given := c.link.sent(release); len(given) != 1 || given[0].claim != bids[0].claim {
			t.Errorf("it gave back %v, want the first claim only", given)
		}
		mustCount(t, 0, "times it took its own lease for somebody else's", c.events.of(leaderelection.Following))
	})
}

func TestF06FailedWithdrawalIsRetriedWhenTheStoreRecovers(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		// given a bid that was granted but never answered, and whose release fails too
		c.link.next(acquire, answerLost)
		c.link.next(release, failing(errBroken))
		c.start(t)

		// when the store has answered a bid or two
		pass(heartbeat + retry + retry/8)

		// then the lease is released after all, and won
		c.mustLead(t)
		if given := c.link.sent(release); len(given) != 2 || given[0].claim != given[1].claim {
			t.Errorf("it gave back %v, want the first claim twice", given)
		}
	})
}

// The server may execute them yet, when the term is over.
func TestLeaderWithdrawsItsOtherBids(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		c.link.next(acquire, blackHole, blackHole)
		c.start(t)
		pass(heartbeat + ttl)
		c.mustLead(t)
		pass(heartbeat)

		bids, given := c.link.sent(acquire), c.link.sent(release)
		if len(bids) != 3 || len(given) != 2 || given[0].claim != bids[0].claim || given[1].claim != bids[1].claim {
			t.Errorf("it has made the bids %v, and given back %v", bids, given)
		}
	})
}

// Whoever was only told to stop when the lease was lost counts on what is left of it.
func TestLostLeaseIsLeftToExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b := leaderAndFollower(t)
		won := a.link.sent(acquire)[0].sent
		a.clocks.Jump(0, time.Hour)
		a.mustNotLead(t)
		time.Sleep(time.Until(won.Add(ttl)) - 1)
		synctest.Wait()
		a.mustNotLead(t)
		b.mustNotLead(t)
		pass(retry)
		if !a.IsLeader() && !b.IsLeader() {
			t.Error("nobody leads when it has ended")
		}
	})
}

// A frozen store wakes, and executes a renewal that nobody waits for any more.
func TestF06LostLeaseThatIsRenewedLateIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// given a leader whose next renewal arrives when its lease has long ended, and nothing else does
		store, a, b := leaderAndFollower(t)
		a.link.breaks(blackHole, everything...)
		b.link.breaks(blackHole, everything...)
		a.link.next(renew, slow(ttl, 0))
		pass(heartbeat + ttl)
		a.mustNotLead(t)
		mustBeHeldBy(t, store, "a")

		// when the store answers again
		a.link.heal()
		b.link.heal()
		pass(heartbeat + retry)

		// then somebody leads, long before the lease ends once more
		if !a.IsLeader() && !b.IsLeader() {
			t.Errorf("nobody leads; a's events: %v", a.events.kinds())
		}
	})
}

func TestF08BidAbandonedAtStopIsReleasedWhenItsResponseArrives(t *testing.T) {
	for name, releases := range map[string][]fault{
		"the release overtakes it": nil,
		"the release is lost":      {failing(errBroken)},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			// given a bid that is on the way for longer than anybody waits
			c := newCandidate(t, memstore.New(), "a")
			c.link.next(acquire, slow(ttl, time.Second))
			c.link.next(release, releases...)
			c.start(t)

			// when the candidate is stopped, and the bid arrives after that
			c.mustStop(t)
			c.mustReturn(t, nil)
			time.Sleep(ttl + 2*time.Second)

			// then there is no lease without a leader
			mustBeHeldBy(t, c.link.store, "")
		})
	}
}

// careless is a database that executes a grant late, and loses the change after it.
type careless struct {
	*memstore.Register
	lost bool
}

func (l *careless) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	if change.Leads {
		time.Sleep(ttl) // also when nobody waits any more, as go-redis does by default
		return l.Register.Swap(context.WithoutCancel(ctx), key, change)
	}
	if !l.lost {
		l.lost = true
		return register.Entry{}, false, errBroken
	}
	return l.Register.Swap(ctx, key, change)
}

func TestF08AGrantWhoseReleaseWasLostIsReleasedWhenItsAnswerComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// given a bid that is on its way
		c := newCandidate(t, register.New(&careless{Register: memstore.NewRegister()}), "a")
		c.start(t)
		time.Sleep(time.Second)

		// when the candidate is stopped, and the database loses the release
		c.mustStop(t)
		c.mustReturn(t, nil)
		time.Sleep(ttl)

		// then the bid is released when it was executed after all
		mustBeHeldBy(t, c.link.store, "")
	})
}

func TestF30StopIsBoundedWhileTheStoreHangs(t *testing.T) {
	for _, role := range []string{"leader", "follower", "newcomer"} {
		inFakeTime(t, role, func(t *testing.T) {
			// given a candidate, and a store that has begun to hang
			c := newCandidate(t, memstore.New(), "a")
			if role == "follower" {
				c.rival(t, "other").start(t).mustLead(t)
			}
			if role == "newcomer" {
				c.link.breaks(c.link.hung, everything...)
			}
			c.start(t)
			c.link.breaks(c.link.hung, everything...)
			pass(heartbeat + time.Second) // in the middle of a call

			// when it is stopped, then it does not wait for the store
			within(t, ttl, func() { c.mustStop(t) })
			c.mustReturn(t, nil)
			c.mustNotLead(t)
		})
	}
}
