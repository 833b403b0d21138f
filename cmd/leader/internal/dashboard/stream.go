package dashboard

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/wakeup"
)

const (
	maxStreams        = 1000
	batchDelay        = 100 * time.Millisecond // changes within this delay are sent together
	keepaliveInterval = time.Second            // staleAfter in page/state.js must be well above this plus pollInterval
	writeTimeout      = 30 * time.Second       // a viewer that stops reading for this long is dropped
)

// viewer is a connected page and the state that has been sent to it.
type viewer struct {
	name string               // the election that the page has open, if any
	user string               // the user name that the proxy set
	rows map[*election][]byte // the last row sent for each election
	open map[string][]byte    // the last status and history sent for the open election

	changed  chan struct{} // the value of hub.changed at the last message
	complete bool          // see nowEvent.Complete
	failed   bool          // the latest scan, or the latest poll of some election, has failed
}

// nowEvent is the last event of every message. It signals that the preceding events form a
// consistent update.
type nowEvent struct {
	Now      time.Time `json:"now"`           // by the store's clock, like all times sent to the page
	Read     time.Time `json:"read,omitzero"` // the last good read; the page knows nothing after it
	Place    string    `json:"place"`
	Steering bool      `json:"steering"`
	User     string    `json:"user,omitempty"`    // the user name that the proxy set
	Complete bool      `json:"complete"`          // every election has been read at least once
	Trouble  string    `json:"trouble,omitempty"` // the store's latest error, during an outage
}

// serveEvents streams the current state, and then every change, as server-sent events.
func (d *Dashboard) serveEvents(w http.ResponseWriter, r *http.Request) {
	v := viewer{name: r.URL.Query().Get("election"), user: d.user(r), open: map[string][]byte{}}
	if !d.hub.join(v.name) {
		http.Error(w, "Too many dashboard pages are open. Close some, or try again later.", http.StatusServiceUnavailable)
		return
	}
	defer d.hub.leave(v.name)

	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // stops nginx from buffering the events
	out := http.NewResponseController(w)
	for r.Context().Err() == nil {
		message, changed := d.message(&v)
		// Best effort: not every writer supports deadlines.
		_ = out.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, err := w.Write(message); err != nil || out.Flush() != nil {
			return
		}
		select {
		case <-changed:
			_ = wakeup.Sleep(r.Context(), machine.Real{}, batchDelay)
		case <-time.After(keepaliveInterval):
		case <-r.Context().Done():
		}
	}
}

// message returns the events that v has not received yet, and a channel that is closed at the next
// change.
func (d *Dashboard) message(v *viewer) (message []byte, more <-chan struct{}) {
	h := d.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	var out bytes.Buffer
	if v.changed != h.changed { // a keepalive must not cost a pass over thousands of elections
		h.writeChanges(&out, v)
		v.changed = h.changed
	}
	last := nowEvent{Now: h.now(), Read: h.read, Place: h.source.Place, Steering: d.access.Token != "", User: v.user, Complete: v.complete}
	if v.failed {
		last.Trouble = h.lastError
	}
	writeEvent(&out, "now", last)
	return out.Bytes(), h.changed
}

// writeChanges writes the rows, status and history that v has not received yet. The caller must hold
// h.mu.
func (h *hub) writeChanges(out *bytes.Buffer, v *viewer) {
	v.complete = h.scanned
	v.failed = h.scanFailed
	for _, e := range h.elections {
		v.complete = v.complete && e.row != nil
		v.failed = v.failed || e.failed
	}
	if !v.failed {
		h.cause = cause{} // the next outage gets its own text, which may name another server
	}
	if v.complete { // otherwise unread shards would count as leaderless
		h.countShards()
	}
	all := v.rows == nil
	if all {
		v.rows = map[*election][]byte{}
	}
	rows, gone := []json.RawMessage{}, []string{}
	for _, e := range h.elections {
		if !bytes.Equal(e.row, v.rows[e]) {
			rows = append(rows, e.row)
			v.rows[e] = e.row
		}
	}
	for e := range v.rows {
		if e.cancel == nil {
			gone = append(gone, e.name)
			delete(v.rows, e)
		}
	}
	if all || len(rows)+len(gone) > 0 {
		writeEvent(out, "rows", map[string]any{"all": all, "rows": rows, "gone": gone})
	}
	if e := h.elections[v.name]; e != nil {
		for event, text := range map[string][]byte{"status": e.status, "history": e.history} {
			if text != nil && !bytes.Equal(text, v.open[event]) {
				writeEvent(out, event, json.RawMessage(text))
			}
			v.open[event] = text
		}
	}
}

func writeEvent(out *bytes.Buffer, event string, value any) {
	text, _ := json.Marshal(value) // marshaling this package's types cannot fail
	fmt.Fprintf(out, "event: %s\ndata: %s\n\n", event, text)
}
