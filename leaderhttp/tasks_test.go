package leaderhttp_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/fakedb"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/leaderhttp"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

func TestProbesOfAProgramWithATask(t *testing.T) {
	const (
		yes = http.StatusOK
		no  = http.StatusServiceUnavailable
	)
	leader := func(t *testing.T) *leaderhttp.Handler { return start(t, memstore.New(), "a").handler }
	follower := func(t *testing.T) *leaderhttp.Handler {
		store := memstore.New()
		start(t, store, "other").await("/leader", yes)
		return start(t, store, "a").handler
	}
	stopped := func(t *testing.T) *leaderhttp.Handler {
		a := start(t, memstore.New(), "a")
		a.await("/leader", yes)
		a.stop()
		return a.handler
	}
	unused := func(*testing.T) *leaderhttp.Handler { return leaderhttp.New() }
	for name, test := range map[string]struct {
		handler                             func(*testing.T) *leaderhttp.Handler
		leadsDuring, leadsAfter, readyAfter int
	}{
		"beside a leader":        {handler: leader, leadsDuring: yes, leadsAfter: yes, readyAfter: yes},
		"beside a follower":      {handler: follower, leadsDuring: no, leadsAfter: no, readyAfter: yes},
		"after another election": {handler: stopped, leadsDuring: yes, leadsAfter: no, readyAfter: no},
		"alone":                  {handler: unused, leadsDuring: yes, leadsAfter: no, readyAfter: no},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				handler := test.handler(t)
				synctest.Wait()
				finish := startTask(t, handler)
				expectStable(t, handler, "/leader", test.leadsDuring, false)
				expectStable(t, handler, "/readyz", yes, false)
				if events := eventsDuring(t, handler, finish); !strings.Contains(events, "term-ended") {
					t.Errorf("got the events %q, want the end of the task's term", events)
				}
				expectStable(t, handler, "/leader", test.leadsAfter, false)
				expectStable(t, handler, "/readyz", test.readyAfter, false)
			})
		})
	}
}

func TestTaskThatStartsBeforeTheElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handler := leaderhttp.New()
		finish := startTask(t, handler)
		election, err := leaderelection.New(memstore.New(), leaderelection.NewConfig("scheduler"), observedBy(handler)...)
		must.Succeed(t, err)
		go func() { _ = election.Start(t.Context()) }()
		synctest.Wait()
		finish()
		expectStable(t, handler, "/leader", http.StatusOK, false)
		expectStable(t, handler, "/readyz", http.StatusOK, false)
	})
}

// A load balancer would otherwise see two leaders while the follower shuts down.
func TestFollowerThatLeavesDuringATaskDoesNotLead(t *testing.T) {
	for name, taskIsFirst := range map[string]bool{"the task starts first": true, "the election starts first": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := memstore.New()
				start(t, store, "other").await("/leader", http.StatusOK)
				handler := leaderhttp.New()
				follower, err := leaderelection.New(store, leaderelection.DefaultConfig(), observedBy(handler)...)
				must.Succeed(t, err)
				var finish func()
				if taskIsFirst {
					finish = startTask(t, handler)
				}
				running, stop := context.WithCancel(t.Context())
				go func() { _ = follower.Start(running) }()
				synctest.Wait()
				if !taskIsFirst {
					finish = startTask(t, handler)
				}

				stop()

				expectStable(t, handler, "/leader", http.StatusServiceUnavailable, false)
				expectStable(t, handler, "/readyz", http.StatusServiceUnavailable, false)
				finish()
				synctest.Wait()
				startTask(t, handler)
				expectStable(t, handler, "/leader", http.StatusOK, false)
			})
		})
	}
}

// The task is still waiting for a quarantine to end when the follower leaves.
func TestFollowerThatLeavesBeforeATaskIsElectedDoesNotLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		start(t, store, "other").await("/leader", http.StatusOK)
		follower := start(t, store, "a")
		follower.await("/readyz", http.StatusOK)
		database := fakedb.NewInspector()
		database.FailOver(database.Backup())
		task, err := leaderelection.New(register.New(database), leaderelection.NewConfig("rebuild"), observedBy(follower.handler)...)
		must.Succeed(t, err)
		go func() {
			_ = task.TryLead(t.Context(), func(ctx context.Context) error {
				<-ctx.Done()
				return nil
			})
		}()
		synctest.Wait()
		if task.IsLeader() {
			t.Fatal("the task was elected at once, want it to wait")
		}

		follower.stop()

		expectStable(t, follower.handler, "/leader", http.StatusServiceUnavailable, false)
		if !task.IsLeader() {
			t.Error("the task was not elected, want it to run")
		}
	})
}

// startTask calls TryLead with work that lasts until finish is called.
func startTask(t *testing.T, handler *leaderhttp.Handler) (finish func()) {
	task, err := leaderelection.New(memstore.New(), leaderelection.NewConfig("rebuild"), observedBy(handler)...)
	must.Succeed(t, err)
	working, finish := context.WithCancel(t.Context())
	go func() {
		_ = task.TryLead(t.Context(), func(context.Context) error {
			<-working.Done()
			return nil
		})
	}()
	synctest.Wait()
	return finish
}

// eventsDuring returns what /events sends from a second before the action until a second after it.
func eventsDuring(t *testing.T, handler http.Handler, action func()) string {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	time.AfterFunc(time.Second, action)
	recorder := httptest.NewRecorder()
	handler.ServeHTTP(recorder, httptest.NewRequestWithContext(ctx, http.MethodGet, "/events", nil))
	return recorder.Body.String()
}
