// Package doctor looks at a store as an election sees it. It answers whether anybody can be elected, why not, and what
// to do about it. For that it needs a contract.Store only. Of Redis it also checks the server.
//
// It never changes the election. It tries a lease on a temporary election, and on SQL servers it
// also locks the real election's rows for an instant, to find a transaction that blocks them.
package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
)

// Status is what is said of one check.
type Status string

// OK is only said of what was seen to be so: what could not be found out is a WARN, or a FAIL if it is
// whether a lease would be granted.
const (
	OK   Status = "OK"
	Warn Status = "WARN" // works; something may be lost, or wasn't found out
	Fail Status = "FAIL" // no election here, or one that may have two leaders
)

// Store is what the doctor needs of every store.
type Store interface {
	contract.Store
	Elections(context.Context) ([]string, error)
}

// Options say which store is checked, and for which election.
type Options struct {
	Open func() (store Store, done func(), err error) // for a store that is not Redis

	Client   redis.UniversalClient  // for Redis; else nil
	Sentinel *redis.FailoverOptions // of a client that asks Sentinel, so that Sentinel can be asked too; else nil
	Config   leaderelection.Config  // of the instances that are to take part

	patience time.Duration // for each check; only tests set it
}

// Result is what one check has found.
type Result struct {
	Check  string `json:"check"`
	Status Status `json:"status"`
	Found  string `json:"found"`
	Remedy string `json:"remedy,omitempty"`

	cause cause // the first of the worst things found
}

// checks are what is examined of Redis, in the order in which it is told. The names are an
// interface.
var checks = []struct {
	name    string
	examine func(ctx context.Context, e *target, r *Result)
	field   string // of INFO, without which nothing is known
}{
	{"server", server, "redis_version"},
	{"topology", topology, ""},
	{"tls", encryption, ""},
	{"round-trip", roundTrip, ""},
	{"clock", clock, ""},
	{"eviction", eviction, "maxmemory_policy"},
	{"persistence", persistence, "aof_enabled"},
	{"replication", replication, "connected_slaves"},
	{"scripts", scripts, ""},
	{"info", infoInScripts, ""},
	{"permissions", permissions, ""},
	{"wake-ups", wakeUps, ""},
	{"keys", keys, ""},
	{"election", election, ""},
}

var errInfo = errors.New("INFO doesn't say")

// Examine examines. It says to progress what it turns to next. Where the store can't be reached,
// that is the only result.
func Examine(ctx context.Context, p Options, progress func(check string)) (Answer, []Result, error) {
	if err := p.Config.Validate(); err != nil {
		return Answer{}, nil, err
	}
	e := newTarget(p)
	examine := e.examineRedis
	if p.Client == nil {
		examine = e.examineOther
		store, done, err := p.Open()
		_, isRefused := errors.AsType[*contract.ConfigurationError](err)
		switch {
		case err == nil:
			defer done()
			e.store = store
		case isRefused || stores.Advice(err) != "": // etcd's client logs in at once
			e.inspectErr = err
		default:
			return Answer{}, nil, err
		}
	}
	results := examine(ctx, progress)
	answer := e.answer(results)
	if e.inspectErr == nil {
		progress("similar names")
		answer.Similar = e.similar(ctx)
	}
	return answer, results, nil
}

func (e *target) examineRedis(ctx context.Context, progress func(check string)) []Result {
	ctx, cancel := context.WithTimeout(ctx, 5*e.patience)
	defer cancel()

	progress("reachable")
	first := Result{Check: "reachable", Status: OK}
	within(ctx, 2*e.patience, func(ctx context.Context) { reachable(ctx, e, &first) })
	if first.Status == Fail {
		return []Result{first}
	}
	if e.answersOnly(ctx, e.ping(""), e.ping(large)) { // each check would time out
		first.because(Fail, largePackets)
		e.played.err = context.DeadlineExceeded
		within(ctx, e.patience, e.inspect)
		return []Result{first}
	}
	if e.pausesWrites(ctx) { // scripts wait too, so the election cannot even be read
		e.obstacle, e.inspectErr = pausedWrites, context.DeadlineExceeded
		first.because(Fail, pausedWrites)
		return []Result{first}
	}
	within(ctx, e.patience, e.gather)
	within(ctx, e.patience/2, e.findTwin)
	results := []Result{first}
	for _, c := range checks {
		progress(c.name)
		r := Result{Check: c.name, Status: OK}
		if _, told := e.info[c.field]; told || c.field == "" {
			within(ctx, e.patience, func(ctx context.Context) { c.examine(ctx, e, &r) })
		} else {
			r.unknown("this", cmp.Or(e.infoErr, errInfo), fmt.Sprintf(infoRemedy, e.user()))
		}
		results = append(results, r)
	}
	return results
}

// within bounds a part of the examination.
func within(ctx context.Context, limit time.Duration, do func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	do(ctx)
}

// Worst is the status of them all.
func Worst(results []Result) Status {
	worst := OK
	for _, r := range results {
		worst = worse(worst, r.Status)
	}
	return worst
}

func worse(a, b Status) Status {
	order := []Status{OK, Warn, Fail}
	return order[max(slices.Index(order, a), slices.Index(order, b))]
}

// note adds something to what was found.
func (r *Result) note(format string, args ...any) {
	r.Found = joined(r.Found, fmt.Sprintf(format, args...))
}

func (r *Result) warn(found, remedy string) { r.add(Warn, found, remedy) }
func (r *Result) fail(found, remedy string) { r.add(Fail, found, remedy) }

func (r *Result) add(status Status, found, remedy string) {
	r.because(status, cause{why: found, do: remedy})
}

func (r *Result) because(status Status, c cause) {
	if worse(r.Status, status) != r.Status {
		r.Status, r.cause = status, c
	}
	r.Found, r.Remedy = joined(r.Found, c.why), joined(r.Remedy, strings.ReplaceAll(c.do, "\n", " "))
}

// unknown says that something could not be found out, and why. The remedy is for a store that has refused it.
func (r *Result) unknown(what string, err error, remedy string) {
	r.warn(fmt.Sprintf("%s is not known: %s", what, reason(err)), ifRefused(err, remedy))
}

// number parses a field of INFO or CONFIG GET, and returns 0 for a missing one. A field that is not
// a number makes the check a WARN, because its conclusion may then be wrong.
func (r *Result) number(field string) int64 {
	n, err := strconv.ParseInt(field, 10, 64)
	if err != nil && field != "" {
		r.warn(fmt.Sprintf("the server reports %q instead of a number, so this check is unreliable", field), "check the server's settings manually")
	}
	return n
}

// ifRefused returns the remedy for a missing permission, unless the error has another cause.
func ifRefused(err error, remedy string) string {
	switch {
	case refusalOf(err) != nil:
		return "mend that first"
	case isUnanswered(err):
		return lateRemedy
	default:
		return remedy
	}
}

func joined(before, more string) string {
	switch {
	case before == "":
		return more
	case strings.Contains(before, more): // two things may have one remedy
		return before
	default:
		return before + "; " + more
	}
}
