// Package leaderhttp tells over HTTP whether an instance leads: to a sidecar's
// application, to Kubernetes' probes, to load balancers and to people.
//
//	handler := leaderhttp.New()
//	election, err := leaderelection.New(store, config, leaderelection.WithObserver(handler))
//	...
//	go http.ListenAndServe("127.0.0.1:4040", handler)
//
// What it answers, it knows by itself; no question asks the store.
package leaderhttp

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// Handler is an http.Handler and a leaderelection.Observer, for one election. New makes it. It serves
//
//	/leader  200 if this instance leads at this moment, 503 if not, both with JSON; see Answer
//	/livez   200: the process lives
//	/readyz  200 while it takes part and the store has answered, whoever leads: followers are
//	         ready too, or a rollout would wait for all of them to lead. If not, 503 and why
//	/events  what happens, as server-sent events; see Event
//
// An answer is true when it is given. Whoever acts on it acts a little later: what must
// never be done by two at once needs the term as a fencing token, too.
//
// Given to several elections at a time, as by sharding.Lead, it answers for the one it heard of last, with a
// Warning. While this instance leads only some of them, /leader has no answer: it says 500, and why.
type Handler struct {
	mux      *http.ServeMux
	events   broadcast
	patience time.Duration // with a listener that doesn't read

	mu       sync.Mutex
	election *leaderelection.Election
	leader   Leader // as last heard of, another one
	unready  string // why this instance isn't ready; "" if it is

	running map[*leaderelection.Election]string // those that take part, with their names

	shutdowns map[*http.Server]<-chan struct{}
}

// Answer is what /leader says.
type Answer struct {
	Leading bool    `json:"leading"`
	ID      string  `json:"id"`                // of this instance
	Term    int64   `json:"term,omitempty"`    // while it leads: the fencing token
	Leader  *Leader `json:"leader,omitempty"`  // while another one does, as last heard of: for people
	Warning string  `json:"warning,omitempty"` // for people: the Handler was given to several elections
}

// Leader is an instance that leads.
type Leader struct {
	ID      string `json:"id"`
	Term    int64  `json:"term"`
	Address string `json:"address,omitempty"` // see leaderelection.WithAddress
	contract.About
}

const notBegun = "the election has not begun"

// New makes a Handler. Until the election that it observes has begun, it answers 503.
func New() *Handler {
	h := &Handler{mux: http.NewServeMux(), patience: readWithin, unready: notBegun, shutdowns: map[*http.Server]<-chan struct{}{}}
	h.running = map[*leaderelection.Election]string{}
	// Probes may use any method: HAProxy's default is OPTIONS.
	h.mux.HandleFunc("/leader", h.serveLeader)
	h.mux.HandleFunc("/livez", func(w http.ResponseWriter, _ *http.Request) { say(w, http.StatusOK, "alive") })
	h.mux.HandleFunc("/readyz", h.serveReady)
	h.mux.HandleFunc("GET /events", h.serveEvents)
	return h
}

// ServeHTTP is http.Handler's.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store") // an old answer is a wrong one
	h.mux.ServeHTTP(w, r)
}

// Observe is leaderelection.Observer's.
func (h *Handler) Observe(event leaderelection.Event) {
	h.mu.Lock()
	h.election = event.Election
	h.count(event)
	switch event.Kind {
	case leaderelection.CampaignStarted:
		if h.unready != "" {
			h.unready = "the store has not answered yet"
		}
	case leaderelection.Following:
		h.unready, h.leader = "", Leader{ID: event.Leader, Term: event.Term}
		if event.State.Leader != nil {
			h.leader.Address, h.leader.About = event.State.Leader.Address, event.State.Leader.About
		}
	case leaderelection.Elected:
		h.unready, h.leader = "", Leader{}
	case leaderelection.GaveUp, leaderelection.Left: // the program may live on
		h.unready, h.leader = fmt.Sprintf("takes no part: %v", event.Err), Leader{}
	}
	h.mu.Unlock()
	h.events.send(eventOf(event))
}

func (h *Handler) serveLeader(w http.ResponseWriter, _ *http.Request) {
	answer, ok := h.answer()
	status := http.StatusServiceUnavailable
	if answer.Leading {
		status = http.StatusOK
	}
	if !ok {
		say(w, status, notBegun)
		return
	}
	if answer.Warning != "" && h.leadsOnlySome() { // a load balancer would see 200 and 503 in turn
		say(w, http.StatusInternalServerError, "this instance leads only some of its elections: "+answer.Warning)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(answer) // who has hung up doesn't want it
}

// answer is what this instance knows; ok is false before the election has begun.
func (h *Handler) answer() (answer Answer, ok bool) {
	h.mu.Lock()
	election, leader, warning := h.election, h.leader, h.warning()
	h.mu.Unlock()
	if election == nil {
		return Answer{}, false
	}
	answer = Answer{ID: election.GetInstanceID(), Warning: warning}
	answer.Term = election.Term() // which is the answer, too: two questions might have two
	if answer.Leading = answer.Term != 0; answer.Leading {
		return answer, true
	}
	if leader.ID != "" {
		answer.Leader = &leader
	}
	return answer, true
}

func (h *Handler) serveReady(w http.ResponseWriter, _ *http.Request) {
	h.mu.Lock()
	unready := h.unready
	h.mu.Unlock()
	if unready != "" {
		say(w, http.StatusServiceUnavailable, unready)
		return
	}
	say(w, http.StatusOK, "takes part")
}

func say(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text + "\n"))
}

// Event is what /events tells, as JSON in the data of an event whose name is Kind.
type Event struct {
	Kind    string    `json:"kind"` // as leaderelection.EventKind has it, with dashes: "term-ended"
	Time    time.Time `json:"time"`
	ID      string    `json:"id"` // of this instance
	Term    int64     `json:"term,omitempty"`
	Leader  string    `json:"leader,omitempty"` // following: who leads
	Error   string    `json:"error,omitempty"`
	Dropped int       `json:"dropped,omitempty"` // events that are missing before this one
}
