package redisregister

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"time"

	"example.com/leaderelection/internal/redisprimary"
)

// A monitor gives the events of a client to its [redisprimary.State], and runs the searches for a successor.
type monitor struct {
	client *Checks

	mu       sync.Mutex
	state    *redisprimary.State
	timer    *time.Timer   // nil unless a search is waiting or running
	due      time.Time     // when timer fires
	searched chan struct{} // closed when the next search ends
	checks   map[checkKey]*check
}

// searchTimeout is short enough that a search which hangs cannot hide a failover.
const searchTimeout = 4 * time.Second

// replacedReply is the error with which swap.lua rejects a request on a replaced server.
const replacedReply = "READONLY new connections lead to another primary"

// update calls decide with the state and the time, and then schedules the next search. A search that is
// already scheduled can only move to an earlier time.
func (m *monitor) update(decide func(s *redisprimary.State, now time.Time)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	decide(m.state, now)
	due, ok := m.state.NextSearch()
	if ok && (m.timer == nil || (due.Before(m.due) && m.timer.Stop())) {
		m.due = due
		m.timer = time.AfterFunc(due.Sub(now), m.search)
	}
}

// send is called before a request of an election, and may wait for a search. It returns the ID of the
// server that must reject the request, or "".
func (m *monitor) send(ctx context.Context, key string) (replaced string, request redisprimary.Request) {
	for request.Sent.IsZero() {
		var hold time.Duration
		var searched chan struct{}
		m.update(func(s *redisprimary.State, now time.Time) {
			hold = s.Hold(now, key).Sub(now)
			searched = m.searched
			if hold <= 0 || ctx.Err() != nil {
				replaced = s.Replaced()
				request = s.Send(now)
			}
		})
		if request.Sent.IsZero() {
			select {
			case <-searched:
			case <-time.After(hold):
			case <-ctx.Done():
			}
		}
	}
	return replaced, request
}

// end is called when that request has ended.
func (m *monitor) end(key string, request redisprimary.Request, err error) {
	outcome := redisprimary.Failed
	switch {
	case err == nil:
		outcome = redisprimary.Succeeded
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		outcome = redisprimary.TimedOut
	case strings.Contains(err.Error(), replacedReply):
		outcome = redisprimary.Rejected
	}
	m.update(func(s *redisprimary.State, now time.Time) { s.End(now, request, key, outcome) })
}

func (m *monitor) search() {
	var asked redisprimary.Search
	m.update(func(s *redisprimary.State, now time.Time) { asked = s.BeginSearch(now) })
	var visit redisprimary.Visit
	// A client that replaces its connections this often reaches a successor before its quarantine ends.
	movesItself := m.client.Lifetime > 0 && m.client.Lifetime <= asked.TTL/2
	if len(asked.Elections) > 0 && !movesItself {
		visit = m.findSuccessor(asked)
	}
	m.update(func(s *redisprimary.State, now time.Time) {
		s.EndSearch(now, asked, visit)
		m.timer = nil
		close(m.searched)
		m.searched = make(chan struct{})
	})
}

func (m *monitor) findSuccessor(asked redisprimary.Search) redisprimary.Visit {
	ctx, cancel := context.WithTimeout(context.Background(), searchTimeout)
	defer cancel()
	var addrs []string
	if m.client.Sentinels != nil {
		addrs = m.client.Sentinels.findPrimary(ctx)
		if addrs == nil {
			return redisprimary.Visit{}
		}
	}
	return visitServer(ctx, m.client.Connect, addrs, "", asked.Current, asked.Elections)
}
