package dashboard_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// grant makes a the leader of an election. Unlike a real instance, it never reacts to a request.
func (w *world) grant(election string, role contract.Sharding) contract.Lease {
	w.t.Helper()
	return w.grantTo("a", election, role)
}

func (w *world) grantTo(id, election string, role contract.Sharding) contract.Lease {
	w.t.Helper()
	candidate := contract.Candidate{Key: election, ID: id, TTL: time.Hour, Sharding: role}
	state, err := w.store.Acquire(w.t.Context(), contract.Bid{Candidate: candidate, Claim: id})
	if err != nil || state.Verdict != contract.Granted {
		w.t.Errorf("Acquire = %+v, %v; want a granted lease", state, err)
	}
	return contract.Lease{Candidate: candidate, Claim: id, Term: state.Term, Since: state.Now}
}

func (w *world) release(lease contract.Lease) {
	w.t.Helper()
	if err := w.store.Release(w.t.Context(), lease, contract.End{Reason: contract.ReasonStopped}); err != nil {
		w.t.Error(err)
	}
}

// expectResult sends a request by alice, and checks the first line of its result.
func (w *world) expectResult(election, request, want string) {
	w.t.Helper()
	answer := w.sendAdmin(http.StatusOK, `{"election":"`+election+`","by":"alice",`+request+`}`)
	if got, _, _ := strings.Cut(answer, "\n"); got != want {
		w.t.Errorf("%s: got %q, want %q", request, got, want)
	}
}

func TestResultsSayWhatHasChanged(t *testing.T) {
	inWorld(t, func(w *world) {
		lease := w.grant("nightly", contract.Sharding{})
		w.expectResult("nightly", `"do":"resume"`, "The election was not paused.")
		w.expectResult("nightly", `"do":"pause","minutes":60,"keepLeader":true`, "The election is paused until 01:00:00, and a keeps working.")
		w.expectResult("nightly", `"do":"pause","minutes":15`, "The election was already paused, and a was asked to stop its work.")
		w.release(lease)
		w.expectResult("nightly", `"do":"pause","minutes":15`, "The election was already paused.")
		w.expectResult("nightly", `"do":"pause","minutes":1500`, "The election is paused until 2000-01-02 01:00:00.")
		w.expectResult("nightly", `"do":"pause"`, "The election is paused until it is resumed.")
		w.expectResult("nightly", `"do":"resume"`, "The election has resumed.")
		w.expectResult("nightly", `"do":"forget"`, "The election and its history were removed.")
	})
}

func TestResultsForAGroupCountTheShardsThatWork(t *testing.T) {
	inWorld(t, func(w *world) {
		w.grant("ingest", contract.Sharding{Shards: 4})
		lease := w.grant("ingest/1", contract.Sharding{Of: "ingest", Shards: 4})
		const keepLeaders = `"do":"pause","allShards":true,"keepLeader":true`
		w.expectResult("ingest", `"do":"resume","allShards":true`, "The balancing was not paused. No shard of ingest was paused.")
		w.expectResult("ingest", `"do":"resume","allShards":false`, "The balancing was not paused. The shards are not affected.")
		w.expectResult("ingest", keepLeaders+`,"minutes":15`,
			"All 4 shards are paused until 00:15:00, and the work of 1 shard continues.")
		w.expectResult("ingest", `"do":"pause","allShards":true`,
			"All 4 shards are paused until it is resumed, and the work of 1 shard was asked to stop.")
		w.release(lease)
		time.Sleep(time.Minute)
		w.expectResult("ingest", keepLeaders, "All 4 shards were already paused, and none has a leader.")
		w.expectResult("ingest", `"do":"pause","allShards":false`, "The balancing was already paused. The shards are not affected.")
		w.expectResult("ingest", `"do":"resume","allShards":true`, "The balancing has resumed. Resumed 4 shards of ingest.")
	})
}

func TestStepDownSaysWhatDiffersFromTheRequest(t *testing.T) {
	const handover = "a stepped down, and c is now the leader."
	for name, test := range map[string]struct {
		role     contract.Sharding
		to, want string
	}{
		"the chosen successor": {to: "c", want: handover},
		"a frozen successor": {
			to:   "b",
			want: handover + " The chosen successor, b, did not take over in time. Check whether it is frozen or cut off from the store.",
		},
		"a shard": {
			role: contract.Sharding{Of: "ingest", Shards: 2},
			want: handover + " The balancer normally moves a shard back within seconds.",
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				lease := w.grant("ingest/1", test.role)
				w.store.Watch(w.t.Context(), "ingest/1", test.to) // makes the successor a candidate
				time.AfterFunc(time.Second, func() { w.release(lease) })
				time.AfterFunc(3*time.Second, func() { w.grantTo("c", "ingest/1", test.role) })
				w.expectResult("ingest/1", `"do":"step-down","to":"`+test.to+`"`, test.want)
			})
		})
	}
}

func TestARequestWithoutAReplyMayHaveTakenEffect(t *testing.T) {
	for _, action := range []string{"step-down", "pause", "resume", "forget"} {
		for replyError, isUnknown := range map[error]bool{
			context.DeadlineExceeded: true,
			io.EOF:                   true,
			errors.New("dial tcp: connection refused"):                         true,
			errors.New("READONLY You can't write against a read only replica"): false,
			&contract.ConfigurationError{Problem: "permission denied"}:         false,
		} {
			inWorld(t, func(w *world) {
				lease := w.grant("nightly", contract.Sharding{})
				if action == "forget" {
					w.release(lease)
				}
				w.store.replyError = replyError
				got := w.sendAdmin(http.StatusConflict, `{"election":"nightly","by":"alice","do":"`+action+`"}`)
				if strings.HasPrefix(got, "the request may have taken effect") != isUnknown || strings.Contains(got, "firewall") {
					t.Errorf("%s with the error %q: got %q, want no firewall, and an unknown outcome: %t", action, replyError, got, isUnknown)
				}
			})
		}
	}
}

func TestARequestThatWasNeverSentHasNoEffect(t *testing.T) {
	inWorld(t, func(w *world) {
		w.grant("nightly", contract.Sharding{})
		tooLong := w.sendAdmin(http.StatusConflict, `{"election":"nightly","do":"pause","by":"`+strings.Repeat("x", 2000)+`"}`)
		w.store.frozen.Store(true)
		unread := w.sendAdmin(http.StatusConflict, `{"election":"nightly","do":"pause","by":"alice"}`)
		for want, got := range map[string]string{"is too long": tooLong, "no response": unread} {
			if !strings.Contains(got, want) || strings.Contains(got, "taken effect") {
				t.Errorf("got %q, want %q and no doubt about the outcome", got, want)
			}
		}
	})
}

func TestForgetRefusesAJobWithAListedInstance(t *testing.T) {
	inWorld(t, func(w *world) {
		hourly := leaderelection.WithSchedule(crontab.Every(time.Hour))
		election, err := leaderelection.New(w.store.Store, leaderelection.NewConfig("nightly"), hourly)
		must.Succeed(w.t, err)
		ctx, cancel := context.WithTimeout(w.t.Context(), 90*time.Minute)
		defer cancel()
		must.Succeed(w.t, election.RunSchedule(ctx, func(context.Context) error { return nil }))
		const forget = `"do":"forget","jobToo":true`

		w.store.listedFor = 14 * time.Second
		began := time.Now()
		text := w.sendAdmin(http.StatusConflict, `{"election":"nightly",`+forget+`}`)
		if waited := time.Since(began); !strings.Contains(text, "lists b as an instance of this job") || waited > 0 {
			w.t.Errorf("got %q after %v, want an immediate refusal that names b", text, waited)
		}

		w.store.listedFor = 0
		w.expectResult("nightly", forget, "The election and its history were removed.")
	})
}

// newServer is a register that cannot rule out that it has lost a lease before it started.
type newServer struct {
	*memstore.Register
	started time.Time
}

func (s newServer) Load(ctx context.Context, key string, by register.Requester) (register.Entry, error) {
	entry, err := s.Register.Load(ctx, key, by)
	entry.Memory = time.Since(s.started)
	return entry, err
}

// The election has had no term, and its only candidate is not listed, as on etcd once it has exited.
func TestAnElectionThatHasOnlyAQuarantineCanBeForgottenButNotPaused(t *testing.T) {
	inWorld(t, func(w *world) {
		w.store.Store = register.New(newServer{memstore.NewRegister(), time.Now()})
		candidate := contract.Candidate{Key: "nightly", ID: "a", TTL: time.Hour}
		state, err := w.store.Acquire(w.t.Context(), contract.Bid{Candidate: candidate, Claim: "a"})
		if err != nil || state.Verdict != contract.Quarantined {
			w.t.Fatalf("Acquire = %+v, %v; want a quarantine", state, err)
		}

		got := w.sendAdmin(http.StatusConflict, `{"election":"nightly","do":"forget"}`)
		if want := "old leader may still be participating"; !strings.Contains(got, want) {
			w.t.Errorf("during the quarantine: got %q, want %q", got, want)
		}

		got = w.sendAdmin(http.StatusConflict, `{"election":"nightly","do":"pause","by":"alice"}`)
		if want := "its leader may still be working"; !strings.Contains(got, want) {
			w.t.Errorf("for a pause: got %q, want %q", got, want)
		}

		time.Sleep(time.Hour)
		w.store.names = []string{"nightly"}
		status := w.open("nightly").until("the status", func(m message) bool { return m.Status != nil }).Status
		if want := `"name":"no leader"`; !strings.Contains(string(status), want) {
			w.t.Errorf("after the quarantine: got the status %s, want %s", status, want)
		}
		w.expectResult("nightly", `"do":"forget"`, "The election and its history were removed.")
	})
}

func TestErrorsAreWholeSentences(t *testing.T) {
	inWorld(t, func(w *world) {
		const pause = `{"election":"nightly","do":"pause","by":"alice"}`
		w.grant("nightly", contract.Sharding{})
		w.store.replyError = io.EOF
		closed := w.sendAdmin(http.StatusConflict, pause)
		w.store.down.Store("dial tcp: connection refused")
		refused := w.sendAdmin(http.StatusConflict, pause)
		for want, got := range map[string]string{
			"has closed the connection). Check the":                                        closed,
			"the store cannot be read: dial tcp: connection refused. Nothing is listening": refused,
		} {
			if !strings.Contains(got, want) {
				w.t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}
