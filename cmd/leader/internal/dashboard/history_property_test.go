package dashboard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/internal/testkit/fakedb"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// logFormats has the layouts of common timestamps. Layouts without an offset are for UTC.
var logFormats = []struct {
	layout    string
	hasOffset bool
}{
	{layout: "15:04"},
	{layout: "15:04:05"},
	{layout: "15:04:05.000Z leading"},
	{layout: "2006-01-02 15:04"},
	{layout: "2006/01/02 15:04:05 INFO leading"},
	{layout: "2006/01/02 15:04:05.000000 INFO leading"},
	{layout: "2006-01-02 15:04:05,000 leading"},
	{layout: time.Stamp + " am-web leader: leading"},
	{layout: time.UnixDate},
	{layout: "Jan 02, 2006 3:04:05 PM J main"},
	{layout: "15:04:05.000 [main] INFO app - leading"},
	{layout: "15:04:05Z07:00", hasOffset: true},
	{layout: time.RFC3339, hasOffset: true},
	{layout: "time=2006-01-02T15:04:05.000Z07:00 level=INFO", hasOffset: true},
	{layout: `{"msg":"leading","time":"` + time.RFC3339Nano + `"}`, hasOffset: true},
	{layout: "2006-01-02 15:04:05.999999999 -0700 MST", hasOffset: true},
}

// The elections are real. Each history crosses midnight on New Year's Eve.
func TestALineLoggedDuringWorkNamesItsInstance(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				midnight := time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC)
				time.Sleep(time.Until(midnight) - 2*time.Minute)
				f := &fleet{t: t, random: rand.New(rand.NewPCG(seed, 0)), db: fakedb.NewInspector()}
				defer f.stop() // after a failure
				var past []report.Segment
				for range 25 {
					f.act()
					time.Sleep(f.upTo(30 * time.Second))
					past = f.expectSamePast(past)
				}
				f.stop()
				if len(f.worked) < 3 || time.Now().Before(midnight) {
					t.Fatalf("got %d terms until %v, want several, and a history that crosses midnight", len(f.worked), time.Now())
				}
				history := f.history()
				for _, w := range f.worked {
					for _, at := range []time.Time{w.from, w.from.Add(f.upTo(w.to.Sub(w.from))), w.to} {
						f.expectNamed(history, w.id, at)
					}
				}
			})
		})
	}
}

// A fleet is the instances of one election, with a record of when each one really worked.
type fleet struct {
	t         *testing.T
	random    *rand.Rand
	db        *fakedb.Inspector
	instances []*instance
	started   int
	running   sync.WaitGroup

	mu     sync.Mutex
	worked []work
}

type work struct {
	id       string
	from, to time.Time
}

// An instance is a candidate and its connection to the database, which a crash cuts.
type instance struct {
	*fakedb.Inspector
	stop      context.CancelFunc
	crashed   chan struct{}
	isCrashed atomic.Bool
}

func (i *instance) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	if i.isCrashed.Load() {
		return register.Entry{}, false, errors.New("crashed")
	}
	return i.Inspector.Swap(ctx, key, change)
}

func (f *fleet) upTo(limit time.Duration) time.Duration {
	return time.Duration(f.random.Int64N(int64(limit) + 1))
}

// act replaces an instance after a stop or a crash, or makes an admin request.
func (f *fleet) act() {
	for len(f.instances) < 2 {
		f.start()
	}
	synctest.Wait()
	operator := leaderelection.Operator{Store: register.New(f.db), Key: "nightly", Name: "alice"}
	ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Minute)
	defer cancel()
	oldest := f.instances[0]
	switch f.random.IntN(4) {
	case 0:
		oldest.isCrashed.Store(true)
		close(oldest.crashed)
		fallthrough
	case 1:
		oldest.stop()
		f.instances = f.instances[1:]
	case 2:
		_, _ = operator.StepDown(ctx, "") // there may be no leader
	case 3:
		_, err := operator.Pause(ctx, time.Second+f.upTo(20*time.Second), false)
		must.Succeed(f.t, err)
	}
}

// start adds an instance with a random lease, whose work takes a random time to stop.
func (f *fleet) start() {
	f.started++
	config := leaderelection.NewConfig("nightly")
	config.InstanceID = fmt.Sprint("web-", f.started)
	config.LockTTL = []time.Duration{7 * time.Second, 10 * time.Second, time.Minute}[f.random.IntN(3)]
	drain := f.upTo([]time.Duration{0, time.Second, 12 * time.Second}[f.random.IntN(3)])
	ctx, stop := context.WithCancel(f.t.Context())
	i := &instance{Inspector: f.db, stop: stop, crashed: make(chan struct{})}
	f.instances = append(f.instances, i)
	election, err := leaderelection.New(register.New(i), config,
		leaderelection.WithDrainTimeout(time.Minute), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(f.t, err)
	f.running.Go(func() {
		_ = election.Lead(ctx, func(ctx context.Context) error {
			from := time.Now()
			<-ctx.Done()
			select {
			case <-time.After(drain):
			case <-i.crashed:
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			f.worked = append(f.worked, work{id: config.InstanceID, from: from, to: time.Now()})
			return nil
		})
	})
}

func (f *fleet) stop() {
	for _, i := range f.instances {
		i.stop()
	}
	f.running.Wait()
	time.Sleep(2 * time.Minute) // for the lease of a crashed leader, and requests in the background
}

func (f *fleet) history() pageHistory {
	synctest.Wait()
	found, err := register.New(f.db).Inspect(f.t.Context(), "nightly", report.AllTerms)
	must.Succeed(f.t, err)
	return pageHistoryOf("nightly", found)
}

// expectSamePast checks that the timeline still starts with past, and returns its segments that
// have ended by now.
func (f *fleet) expectSamePast(past []report.Segment) []report.Segment {
	ended := slices.DeleteFunc(f.history().Timeline, func(s report.Segment) bool { return s.To.IsZero() })
	if len(ended) < len(past) || !slices.Equal(ended[:len(past)], past) {
		f.t.Fatalf("got the timeline\n%+v\nwant it to start with\n%+v", ended, past)
	}
	return ended
}

// expectNamed checks that a line logged at the given time, in any format, falls in a term of the
// instance. It compares times as segmentsAt in page/history.js does.
func (f *fleet) expectNamed(history pageHistory, id string, at time.Time) {
	holders := map[int64]string{}
	for _, term := range history.Terms {
		holders[term.Term] = term.ID
	}
	for _, format := range logFormats {
		zone := time.UTC
		if format.hasOffset {
			zone = time.FixedZone("LOCAL", (f.random.IntN(53)-24)*1800)
		}
		line := at.In(zone).Format(format.layout)
		asked, err := parseMoment(line, time.Now())
		must.Succeed(f.t, err)
		from, to, err := spanOf(asked, time.Now())
		isNamed := slices.ContainsFunc(history.Timeline, func(s report.Segment) bool {
			return s.Kind == report.SegmentLed && holders[s.Term] == id && s.From.UnixMilli() <= to.UnixMilli() && from.UnixMilli() <= s.To.UnixMilli()
		})
		if err != nil || !isNamed {
			f.t.Fatalf("%q: got %+v and the error %v, want a time in a term of %s in\n%+v", line, asked, err, id, history.Timeline)
		}
	}
}
