package dashboard

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

const (
	mostStreams = 1000
	gather      = 100 * time.Millisecond // changes that come together are sent together
	stillHere   = 5 * time.Second        // between two signs of life. The page knows how long: silence in told.js
	readWithin  = 30 * time.Second       // or the viewer has hung
)

// viewer is a page, and what it has been told.
type viewer struct {
	name string               // of the election that it has opened
	user string               // who looks, by the proxy's word
	rows map[*election][]byte // the list
	open map[string][]byte    // the status and the history of the open election
}

// now ends every message: what was sent before it belongs together.
type now struct {
	Now      time.Time `json:"now"` // by the clock of the store, as all times
	Place    string    `json:"place"`
	Steering bool      `json:"steering"`
	User     string    `json:"user,omitempty"` // who looks, by the proxy's word
	Complete bool      `json:"complete"`       // every election was looked at
	Since    time.Time `json:"since,omitzero"`
	Trouble  string    `json:"trouble,omitempty"` // why the store doesn't answer, since then
}

// serveEvents sends how everything stands, and then what changes.
func (d *Dashboard) serveEvents(w http.ResponseWriter, r *http.Request) {
	v := viewer{name: r.URL.Query().Get("election"), user: d.user(r), open: map[string][]byte{}}
	if !d.hub.join(v.name) {
		http.Error(w, "Too many pages look at once.", http.StatusServiceUnavailable)
		return
	}
	defer d.hub.leave(v.name)

	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // of nginx, which would keep events until there are many
	out := http.NewResponseController(w)
	for r.Context().Err() == nil {
		message, changed := d.message(&v)
		_ = out.SetWriteDeadline(time.Now().Add(readWithin)) // where that can be had
		if _, err := w.Write(message); err != nil || out.Flush() != nil {
			return
		}
		select {
		case <-changed:
			sleep(r.Context(), gather)
		case <-time.After(stillHere):
		case <-r.Context().Done():
		}
	}
}

// message is what a viewer has not been told yet, and when there will be more.
func (d *Dashboard) message(v *viewer) (message []byte, more <-chan struct{}) {
	h := d.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	var out bytes.Buffer
	last := now{Now: time.Now().Add(h.skew).UTC(), Place: h.source.Place, Steering: d.access.Token != "", User: v.user, Complete: h.searched, Since: h.blind}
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
	for e := range v.rows {
		if e.end == nil {
			gone = append(gone, e.name)
			delete(v.rows, e)
		}
	}
	if all || len(rows)+len(gone) > 0 {
		write(&out, "rows", map[string]any{"all": all, "rows": rows, "gone": gone})
	}
	if e := h.elections[v.name]; e != nil {
		for event, text := range map[string][]byte{"status": e.status, "history": e.history} {
			if text != nil && !bytes.Equal(text, v.open[event]) {
				write(&out, event, json.RawMessage(text))
				v.open[event] = text
			}
		}
	}
	if !last.Since.IsZero() {
		last.Trouble = h.trouble
	}
	write(&out, "now", last)
	return out.Bytes(), h.changed
}

func write(out *bytes.Buffer, event string, value any) {
	text, _ := json.Marshal(value) // there is no error of what we made ourselves
	fmt.Fprintf(out, "event: %s\ndata: %s\n\n", event, text)
}
