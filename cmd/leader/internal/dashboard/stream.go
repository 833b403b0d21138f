package dashboard

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

const (
	maxStreams        = 1000
	batchDelay        = 100 * time.Millisecond // changes within this delay are sent together
	keepaliveInterval = 5 * time.Second        // silenceTimeout in page/state.js must be longer
	writeTimeout      = 30 * time.Second       // a viewer that stops reading for this long is dropped
)

// viewer is a connected page and the state that has been sent to it.
type viewer struct {
	name string               // the election that the page has open, if any
	user string               // the user name that the proxy set
	rows map[*election][]byte // the last row sent for each election
	open map[string][]byte    // the last status and history sent for the open election
}

// nowEvent is the last event of every message. It signals that the preceding events form a
// consistent update.
type nowEvent struct {
	Now      time.Time `json:"now"` // by the store's clock, like all times sent to the page
	Place    string    `json:"place"`
	Steering bool      `json:"steering"`
	User     string    `json:"user,omitempty"` // the user name that the proxy set
	Complete bool      `json:"complete"`       // every election has been read at least once
	Since    time.Time `json:"since,omitzero"`
	// Trouble is the store's latest error during an outage, and Since is when the outage started.
	Trouble string `json:"trouble,omitempty"`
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
			sleep(r.Context(), batchDelay)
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
	last := nowEvent{Now: time.Now().Add(h.skew).UTC(), Place: h.source.Place, Steering: d.access.Token != "", User: v.user, Complete: h.scanned, Since: h.scanFailingSince}
	all := v.rows == nil
	if all {
		v.rows = map[*election][]byte{}
	}
	rows, gone := []json.RawMessage{}, []string{}
	for _, e := range h.elections {
		last.Complete = last.Complete && e.row != nil
		if lost := e.last.Lost; !lost.IsZero() && (last.Since.IsZero() || lost.Before(last.Since)) {
			last.Since = lost
		}
		if !bytes.Equal(e.row, v.rows[e]) {
			rows = append(rows, e.row)
			v.rows[e] = e.row
		}
	}
	if last.Complete { // otherwise unread shards would count as leaderless
		h.countShards()
	}
	for e := range v.rows {
		if e.cancel == nil {
			gone = append(gone, e.name)
			delete(v.rows, e)
		}
	}
	if all || len(rows)+len(gone) > 0 {
		writeEvent(&out, "rows", map[string]any{"all": all, "rows": rows, "gone": gone})
	}
	if e := h.elections[v.name]; e != nil {
		for event, text := range map[string][]byte{"status": e.status, "history": e.history} {
			if text != nil && !bytes.Equal(text, v.open[event]) {
				writeEvent(&out, event, json.RawMessage(text))
				v.open[event] = text
			}
		}
	}
	if !last.Since.IsZero() {
		last.Trouble = h.lastError
	}
	writeEvent(&out, "now", last)
	return out.Bytes(), h.changed
}

func writeEvent(out *bytes.Buffer, event string, value any) {
	text, _ := json.Marshal(value) // marshaling this package's types cannot fail
	fmt.Fprintf(out, "event: %s\ndata: %s\n\n", event, text)
}
