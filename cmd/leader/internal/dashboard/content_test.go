package dashboard_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// openPaused pauses "nightly", which then has no renewals that would resend its status, and opens it.
func (w *world) openPaused() *stream {
	w.t.Helper()
	w.store.names = []string{"nightly"}
	w.store.listedFor = time.Minute
	_, err := w.store.Administer(w.t.Context(), "nightly", contract.AdminRequest{Kind: contract.RequestPause, By: "alice"})
	must.Succeed(w.t, err)
	s := w.open("nightly")
	s.until("the history", func(m message) bool { return m.History != nil })
	return s
}

func TestAReplacedFollowerReachesThePage(t *testing.T) {
	inWorld(t, func(w *world) {
		s := w.openPaused()
		w.store.listedAs.Store("b2")
		m := s.until("the new follower", func(m message) bool { return bytes.Contains(m.Status, []byte(`"b2"`)) })
		if m.Rows == nil || !slices.Equal(m.Rows.Rows[0].Followers, []string{"b2"}) {
			t.Errorf("got the rows %+v, want one with the follower b2, for the search", m.Rows)
		}
	})
}

func TestARequestThatChangesOnlyTheHistoryReachesThePage(t *testing.T) {
	inWorld(t, func(w *world) {
		s := w.openPaused()
		shorterPause := contract.AdminRequest{Kind: contract.RequestPause, By: "bob", For: time.Minute}
		w.store.mu.Lock()
		w.store.requests = []contract.RequestRecord{{AdminRequest: shorterPause, Name: "pause", At: time.Now()}}
		w.store.mu.Unlock()
		sent := time.Now()
		s.until("bob's request", func(m message) bool { return bytes.Contains(m.History, []byte(`"bob"`)) })
		if took := time.Since(sent); took > 2*time.Second {
			t.Errorf("the page saw the request after %v, want at most 2s", took)
		}
	})
}

func TestAnUnchangedElectionIsNotResent(t *testing.T) {
	inWorld(t, func(w *world) {
		s := w.openPaused()
		for range 60 {
			if m := s.next(); m.Status != nil || m.History != nil || m.Rows != nil {
				t.Fatalf("got the message %+v, want only keepalives", m)
			}
		}
	})
}
