package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
)

// ownElection is the doctor's outside Redis. It is always the same, so that no more than one is left behind where
// the user may not delete.
const ownElection = "leader-doctor-rehearsal"

// examineOther examines a store that is not Redis, by what every store can do. The checks have the names of Redis's.
func (e *target) examineOther(ctx context.Context, progress func(check string)) []Result {
	progress("reachable")
	first := Result{Check: "reachable", Status: OK}
	if e.reach(ctx, &first); first.Status == Fail {
		return []Result{first}
	}
	results := []Result{first}
	if etcd, ok := e.backend().(stores.Etcd); ok {
		progress("topology")
		results = append(results, e.checkMembers(ctx, etcd.Client))
	}

	progress("permissions")
	second := Result{Check: "permissions", Status: OK}
	within(ctx, e.patience, func(ctx context.Context) { e.played = e.rehearse(ctx) })
	switch obstructed := e.findObstacle(ctx, e.played.err); {
	case obstructed && e.played.err != nil:
		second.because(Fail, e.obstacle)
	case isLate(e.played.err) && e.otherDropsLargePackets(ctx):
		second.because(Fail, largePackets)
	default:
		e.judgeRehearsal(&second, remedyOf(e.played.err))
	}
	if e.played.wrote {
		within(context.WithoutCancel(ctx), e.patience/2, func(ctx context.Context) {
			if _, err := e.store.Steer(ctx, e.own, contract.Order{Kind: contract.OrderForget}); err != nil && second.Status == OK {
				second.warn(fmt.Sprintf("the election %q, where that was tried, is left: %s", e.own, reason(err)), "leader forget --key "+e.own)
			}
		})
	}

	progress("election")
	third := Result{Check: "election", Status: OK}
	within(ctx, e.patience, func(ctx context.Context) { election(ctx, e, &third) })
	if e.obstacle != (cause{}) && e.played.err == nil { // it affects only this election
		third.because(Fail, e.obstacle)
	}
	return append(results, second, third)
}

// reach reads the election.
func (e *target) reach(ctx context.Context, r *Result) {
	if e.inspectErr == nil { // else the store could not be opened
		within(ctx, e.patience, e.inspect)
	}
	switch known, err := refusalOf(e.inspectErr), e.inspectErr; {
	case err == nil:
		r.note("the store answers")
		e.awaitRenewal(ctx)
	case known != nil:
		r.because(Fail, known.cause)
	case e.findObstacle(ctx, err):
		r.because(Fail, e.obstacle)
	case isLate(err) && e.otherDropsLargePackets(ctx):
		r.because(Fail, largePackets)
	case isLate(err):
		r.fail(fmt.Sprintf("no answer within %v", e.patience),
			"see whether the host and port in the URL are right, whether a firewall or a small MTU is in between, and whether the server hangs or has the tables locked")
	default:
		r.fail(text.OneLine(reason(stores.Unexplained(err))), remedyOf(err))
	}
}

// awaitRenewal looks for a while at a leader that seems dead. A store without a clock shows its lease to a newcomer as
// if it stood, and its last renewal by the leader's own clock, which may be wrong.
func (e *target) awaitRenewal(ctx context.Context) {
	const step = 250 * time.Millisecond
	for left := min(e.inspection.Lease.TTL/2, stores.Timeout); left > 0 && isLapsed(e.inspection) && ctx.Err() == nil; left -= step {
		time.Sleep(step)
		within(ctx, e.patience, e.inspect)
	}
}

// otherDropsLargePackets connects anew for each question, since a packet that is lost blocks its connection. To list the
// elections is a small question, and to read one with a long name a large one.
func (e *target) otherDropsLargePackets(ctx context.Context) bool {
	anew := func(ask func(context.Context, Store) error) func(context.Context) error {
		return func(ctx context.Context) error {
			store, done, err := e.Open()
			if err != nil {
				return err
			}
			defer done()
			return ask(ctx, store)
		}
	}
	return e.store != nil && e.answersOnly(ctx,
		anew(func(ctx context.Context, s Store) error { _, err := s.Elections(ctx); return err }),
		anew(func(ctx context.Context, s Store) error {
			_, err := s.Read(ctx, contract.Candidate{Key: large})
			return err
		}))
}

// remedyOf is what the store, or else the command line, advises after an error that is no time-out.
func remedyOf(err error) string {
	const log = "the server's own log says why"
	if mistake, ok := errors.AsType[*contract.ConfigurationError](err); ok {
		return strings.TrimSuffix(mistake.Remedy+". "+stores.Advice(err), ". ")
	}
	switch advice := stores.Advice(err); {
	case isForbidden(err):
		return "see that the user may do what the store's page in docs lists"
	case stores.KindOf(err) == errkind.ConnectionRefused:
		return advice + ". If it stops again, " + log + ": a full disk stops PostgreSQL, MySQL and etcd"
	default:
		return cmp.Or(advice, log)
	}
}
