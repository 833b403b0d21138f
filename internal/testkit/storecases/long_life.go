package storecases

import (
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// An AgingDatabase is an empty database on which a test can let days pass.
type AgingDatabase struct {
	Register register.Register

	// Age moves the server's clock forward, or all stored times back; see [Older].
	Age func(by time.Duration)

	// Names returns the name of every key, row or file. Each must contain its election's name.
	Names func() []string
}

var (
	storedTime   = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d`)
	storedMicros = regexp.MustCompile(`(?:Term|Stamp)":\d{16}`)
)

// Older moves the times, terms and stamps in the JSON of a record or an event back by whole seconds.
func Older(text string, by time.Duration) string {
	const layout = "2006-01-02T15:04:05"
	text = storedTime.ReplaceAllStringFunc(text, func(found string) string {
		at, _ := time.Parse(layout, found)
		if at.IsZero() {
			return found
		}
		return at.Add(-by).Format(layout)
	})
	return storedMicros.ReplaceAllStringFunc(text, func(found string) string {
		name, digits, _ := strings.Cut(found, ":")
		micros, _ := strconv.ParseInt(digits, 10, 64)
		return fmt.Sprint(name, ":", micros-by.Microseconds())
	})
}

// KeepsWhatIsNeeded lets 8, 40 and 400 days pass for a long term, long pauses and rare jobs. It checks
// that pauses, results and histories last, and that retired elections leave nothing behind.
func KeepsWhatIsNeeded(t *testing.T, database AgingDatabase) {
	t.Helper()
	for _, days := range []int{8, 40, 400} {
		t.Run(fmt.Sprint(days, " days"), func(t *testing.T) {
			life{T: t, AgingDatabase: database, length: time.Duration(days) * day}.run()
		})
	}
}

// The elections of a life. Their names need no escaping in any store.
const (
	agedPrefix    = "aged"
	service       = agedPrefix + "service"
	pausedService = agedPrefix + "pausedservice"
	pausedJob     = agedPrefix + "pausedjob"
	rareJob       = agedPrefix + "rarejob"
	crashedJob    = agedPrefix + "crashedjob"
	retired       = agedPrefix + "retired"
)

const rarely = 420 * day

// A life sends each request through a new Store, whose cache knows nothing of the moved times.
type life struct {
	*testing.T
	AgingDatabase
	length time.Duration
}

func (l life) run() {
	l.release(l.lead(service, "early", 0), nil)
	l.lead(service, "lasting", 0)

	l.release(l.lead(pausedService, "early", 0), nil)
	l.administer(pausedService, contract.RequestPause)

	running := l.lead(pausedJob, "early", day)
	l.administer(pausedJob, contract.RequestPause)
	l.release(running, &contract.Outcome{Per: day, Result: "sent"})

	// The job's period is corrected after its first run, and a pause does not undo that.
	l.release(l.lead(rareJob, "early", day), &contract.Outcome{Per: day, Result: "sent"})
	l.expect(rareJob, "early", rarely, contract.Done)
	l.administer(rareJob, contract.RequestPause)
	l.administer(rareJob, contract.RequestResume)

	l.lead(crashedJob, "early", rarely)
	l.release(l.lead(retired, "early", 0), nil)

	l.leadForLong()
	l.administer(pausedService, contract.RequestResume)
	l.awaitRemoval(retired)

	l.release(l.lead(service, "late", 0), nil)
	terms := l.expectTerms(service, "late", "lasting", "early")
	if got := terms[1].Ended.Sub(terms[1].Began); got < l.length {
		l.Errorf("the long term lasted for %v, want at least %v", got, l.length)
	}

	l.release(l.lead(pausedService, "late", 0), nil)
	l.expectTerms(pausedService, "late", "early")
	l.expectPauseInHistory(pausedService)

	l.expectResult(l.expect(pausedJob, "late", day, contract.Paused))
	l.administer(pausedJob, contract.RequestResume)
	l.release(l.lead(pausedJob, "late", day), &contract.Outcome{Per: day})
	l.expectTerms(pausedJob, "late", "early")
	l.expectPauseInHistory(pausedJob)

	l.expectResult(l.expect(rareJob, "late", rarely, contract.Done))
	l.expectTerms(rareJob, "early")

	l.release(l.lead(crashedJob, "late", 0), nil)
	if crashed := l.inspect(crashedJob).Undone; crashed == nil || crashed.InstanceID != "early" {
		l.Errorf("got the incomplete run %+v, want the one that crashed", crashed)
	}
	l.expectTerms(crashedJob, "late", "early")

	l.Age(6 * rarely)
	l.awaitRemoval(agedPrefix)
}

// leadForLong lets the days pass, while only the leader of the service is running.
func (l life) leadForLong() {
	step := 6 * day // Redis removes a record that is not renewed within a week
	if _, ok := l.Register.(register.Lister); ok {
		step = l.length
	}
	for left := l.length; left > 0; left -= step {
		l.Age(min(left, step))
		entry, err := l.Register.Load(l.Context(), service, register.Requester{})
		must.Succeed(l, err)
		lease := contract.Lease{Candidate: candidateOf(service, "lasting"), Claim: entry.Claim, Term: entry.Term, Since: entry.Since}
		state, err := register.New(l.Register).Renew(l.Context(), lease)
		if err != nil || state.Verdict != contract.Granted {
			l.Fatalf("Renew = %v, %v; want granted", state.Verdict, err)
		}
	}
}

func candidateOf(key, id string) contract.Candidate {
	return contract.Candidate{Key: key, ID: id, Hostname: "host of " + id, TTL: 50 * time.Millisecond}
}

// bid repeats a bid until no lease or quarantine is in its way.
func (l life) bid(store contract.Store, key, id string, per time.Duration) (state contract.State) {
	l.Helper()
	bid := contract.Bid{Candidate: candidateOf(key, id), Claim: rand.Text(), Job: contract.Job{Per: per}}
	await.Success(l, "a verdict in "+key, func() (err error) {
		state, err = store.Acquire(l.Context(), bid)
		if state.Verdict == contract.Held || state.Verdict == contract.Quarantined {
			return errors.New(state.Verdict.String())
		}
		return err
	})
	state.Lease.Candidate = bid.Candidate
	return state
}

func (l life) expect(key, id string, per time.Duration, want contract.Verdict) contract.State {
	l.Helper()
	state := l.bid(register.New(l.Register), key, id, per)
	if state.Verdict != want {
		l.Fatalf("a bid in %s got %v, want %v", key, state.Verdict, want)
	}
	return state
}

func (l life) lead(key, id string, per time.Duration) contract.Lease {
	l.Helper()
	return l.expect(key, id, per, contract.Granted).Lease
}

func (l life) release(lease contract.Lease, outcome *contract.Outcome) {
	l.Helper()
	end := contract.End{Reason: contract.ReasonStopped, Done: outcome}
	must.Succeed(l, register.New(l.Register).Release(l.Context(), lease, end))
}

func (l life) administer(key string, kind contract.RequestKind) {
	l.Helper()
	state, err := register.New(l.Register).Administer(l.Context(), key, contract.AdminRequest{Kind: kind, By: "operator"})
	if err != nil || state.Verdict != contract.Granted {
		l.Fatalf("a request to %v %s got %v, %v; want granted", kind, key, state.Verdict, err)
	}
}

func (l life) inspect(key string) contract.Inspection {
	l.Helper()
	found, err := register.New(l.Register).Inspect(l.Context(), key, 10)
	must.Succeed(l, err)
	return found
}

// expectTerms checks that the history has one whole term of each holder, newest first.
func (l life) expectTerms(key string, holders ...string) []contract.TermRecord {
	l.Helper()
	terms := l.inspect(key).Terms
	isWhole := func(term contract.TermRecord, id string) bool {
		return term.InstanceID == id && term.Hostname == "host of "+id && !term.Began.IsZero() && !term.Ended.IsZero()
	}
	if !slices.EqualFunc(terms, holders, isWhole) {
		l.Fatalf("%s has the terms %+v, want those of %q with their hosts and times", key, terms, holders)
	}
	return terms
}

func (l life) expectPauseInHistory(key string) {
	l.Helper()
	requests := l.inspect(key).AdminRequests
	if len(requests) != 2 || requests[1].Kind != contract.RequestPause || requests[1].By != "operator" {
		l.Errorf("%s has the requests %+v, want the operator's pause and resume", key, requests)
	}
}

func (l life) expectResult(state contract.State) {
	l.Helper()
	if state.Run == nil || state.Run.Result != "sent" {
		l.Errorf("got the last run %+v, want the first run with its result", state.Run)
	}
}

// awaitRemoval runs the daily cleanup until the database has nothing whose name contains part.
func (l life) awaitRemoval(part string) {
	l.Helper()
	store := register.New(l.Register)
	lease := l.bid(store, "janitor", "janitor", 0).Lease
	await.Success(l, "the removal of unused elections", func() error {
		must.Succeed(l, store.Announce(l.Context(), lease, time.Now()))
		left := slices.DeleteFunc(l.Names(), func(name string) bool { return !strings.Contains(name, part) })
		if len(left) > 0 {
			return fmt.Errorf("the database still has %q", left)
		}
		return nil
	})
	l.release(lease, nil)
}
