package dashboard_test

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/dashboard"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
)

// stepDown is an order that would be carried out, were it not for what is wrong.
const stepDown = `{"election":"nightly","do":"step-down","by":"mallory"}`

// steer sends an order as the page does, through a proxy that needs a login and has another name.
func (w *world) steer(want int, order string, users ...string) string {
	w.t.Helper()
	return w.expect(want, http.MethodPost, "http://localhost/steer", order, http.Header{
		"Leader-Token": {token}, "Authorization": {"Basic YWxpY2U6c2VjcmV0"}, "Sec-Fetch-Site": {"same-origin"}, "Origin": {"https://leader.example"},
		"X-Forwarded-User": users,
	})
}

// leader is who leads nightly, and nobody has asked it to step down.
func (w *world) leader() contract.Leader {
	w.t.Helper()
	found, err := w.store.Store.Inspect(w.t.Context(), "nightly", 0)
	if err != nil || found.Leader == nil || found.Asked != nil {
		w.t.Fatalf("%+v %v, want a leader, and nobody to have asked it for anything", found, err)
	}
	return *found.Leader
}

// expectLeader checks that a still leads.
func (w *world) expectLeader() {
	w.t.Helper()
	if id := w.leader().InstanceID; id != "a" {
		w.t.Errorf("%s leads", id)
	}
}

func TestSteering(t *testing.T) {
	inWorld(t, func(w *world) {
		defer w.lead("a")()
		s := w.openAll()
		w.steer(http.StatusOK, `{"election":"nightly","do":"pause","by":"alice, ticket 4711","minutes":60}`)
		s.until("the pause", func(m message) bool { return m.Rows != nil && m.Rows.Rows[0].State == "paused" })
		found, err := w.store.Store.Inspect(t.Context(), "nightly", 0)
		if err != nil || found.Pause == nil || found.Pause.By != "alice, ticket 4711" || found.Pause.Until.Sub(found.Pause.Since) != time.Hour {
			t.Errorf("%+v %v", found.Pause, err)
		}
		w.steer(http.StatusOK, `{"election":"nightly","do":"resume","by":"bob"}`)
		s.until("a leader", func(m message) bool { return m.Rows != nil && m.Rows.Rows[0].Leader == "a" })
		if text := w.steer(http.StatusOK, `{"election":"nightly","do":"step-down","by":"bob"}`); !strings.Contains(text, "a") {
			t.Error(text)
		}
		s.until("another term", func(m message) bool { return m.Rows != nil && m.Rows.Rows[0].Leader == "a" })
		if log := w.log.String(); !strings.Contains(log, `election=nightly order=pause by="alice, ticket 4711"`) {
			t.Errorf("the log does not say who steered what:\n%s", log)
		}

		for body, want := range map[string]int{
			`{"election":"nightly","do":"step-down","by":" "}`:                                  http.StatusBadRequest,
			`{"election":"nightly","do":"step-down","by":"` + strings.Repeat("x", 1<<20) + `"}`: http.StatusBadRequest,
			`nonsense`: http.StatusBadRequest,
			`{"election":"nightlyy","do":"pause","by":"bob"}`:             http.StatusNotFound,
			`{"election":"nightly","do":"explode","by":"bob"}`:            http.StatusConflict,
			`{"election":"nightly","do":"pause","by":"bob","minutes":-1}`: http.StatusConflict,
			`{"election":"nightly","do":"step-down","by":"bob","to":"c"}`: http.StatusConflict,
		} {
			w.steer(want, body)
		}
		w.expectLeader()
	})
}

func TestSteeringTakesTheToken(t *testing.T) {
	order := func(w *world, want int, header, value string) {
		w.t.Helper()
		w.expect(want, http.MethodPost, "http://localhost/steer", stepDown, http.Header{header: {value}})
	}
	inWorld(t, func(w *world) {
		defer w.lead("a")()
		w.openAll()
		for _, given := range []string{"", "Bearer ", "open", "Bearer " + token + "x"} {
			for _, header := range []string{"Authorization", "Leader-Token"} {
				order(w, http.StatusUnauthorized, header, given)
			}
		}
		w.expectLeader()
		order(w, http.StatusOK, "Authorization", "Bearer "+token) // as scripts for v0.1.0 send it
	})
	inWorldWith(t, dashboard.Access{Hosts: []string{"localhost"}}, func(w *world) { // without --allow-steering
		for _, given := range []string{"", "x"} {
			order(w, http.StatusForbidden, "Leader-Token", given)
		}
	})
}

// Who has logged in at the proxy can't say that he is somebody else.
func TestTheProxySaysWhoSteers(t *testing.T) {
	access := dashboard.Access{Hosts: []string{"localhost"}, Token: token, UserHeader: "X-Forwarded-User"}
	inWorldWith(t, access, func(w *world) {
		defer w.lead("a")()
		w.openAll()
		for _, users := range [][]string{nil, {""}, {"mallory", "alice"}} {
			if text := w.steer(http.StatusForbidden, stepDown, users...); !strings.Contains(text, "X-Forwarded-User") {
				t.Error(text)
			}
		}
		w.expectLeader()
		w.steer(http.StatusOK, `{"election":"nightly","do":"pause","by":"mallory"}`, "alice")
		found, err := w.store.Store.Inspect(t.Context(), "nightly", 0)
		if err != nil || found.Pause == nil || found.Pause.By != "alice" {
			t.Errorf("%+v %v", found.Pause, err)
		}
	})
}

// The leader that a page has shown is not there any more. Its successor isn't asked.
func TestStepDownIsForTheTermThatWasShown(t *testing.T) {
	inWorld(t, func(w *world) {
		const order = `{"election":"nightly","do":"step-down","by":"bob","term":%d}`
		stop := w.lead("a")
		w.openAll()
		shown := w.leader().Term
		stop()
		defer w.lead("b")()
		if text := w.steer(http.StatusConflict, fmt.Sprintf(order, shown)); !strings.HasPrefix(text, "another leads now") {
			t.Error(text)
		}
		w.steer(http.StatusOK, fmt.Sprintf(order, w.leader().Term))
	})
}

func TestElectionsComeAndGo(t *testing.T) {
	inWorld(t, func(w *world) {
		const forget = `{"election":"nightly","do":"forget"}`
		s := w.openAll()
		comes := func(m message) bool { return m.Rows != nil && len(m.Rows.Rows) == 1 }
		goes := func(m message) bool { return m.Rows != nil && slices.Contains(m.Rows.Gone, "nightly") }
		stop := w.lead("a")
		s.until("nightly", comes)
		if text := w.steer(http.StatusConflict, forget); !strings.Contains(text, "a") {
			t.Error(text)
		}
		stop()
		w.steer(http.StatusOK, forget)
		s.until("its end", goes)

		// Somebody else may forget it, by the command line.
		defer w.lead("b")()
		s.until("nightly again", comes)
		w.store.mu.Lock()
		w.store.names = nil
		w.store.mu.Unlock()
		s.until("its second end", goes)
	})
}

// Somebody's own name has come to stand for this machine (DNS rebinding). To the browser, his
// page and this server are one site then; but it sends his name.
func TestWhatOtherSitesHaveTheBrowserSend(t *testing.T) {
	inWorld(t, func(w *world) {
		defer w.lead("a")()
		w.openAll()
		for _, host := range []string{"evil.example", "evil.example:4041", "localhost.evil.example", "127.0.0.1.evil.example", "dashboard.internal.evil.example"} {
			own := http.Header{"Leader-Token": {token}, "Origin": {"http://" + host}, "Sec-Fetch-Site": {"same-origin"}}
			for path, method := range map[string]string{"/": http.MethodGet, "/page.js": http.MethodGet, "/events": http.MethodGet, "/steer": http.MethodPost} {
				w.expect(http.StatusMisdirectedRequest, method, "http://"+host+path, stepDown, own)
			}
		}
		for _, host := range []string{"localhost", "localhost:8080", "127.0.0.1:4041", "[::1]:4041", "[::1]", "10.0.0.7", "Dashboard.internal:80"} {
			w.expect(http.StatusOK, http.MethodGet, "http://"+host+"/", "", nil)
		}

		// By this server's own name, he may have the page's files, which are public, and that is all.
		for _, header := range map[string]http.Header{
			"another site":                      {"Sec-Fetch-Site": {"cross-site"}, "Origin": {"https://evil.example"}},
			"another program on this machine":   {"Sec-Fetch-Site": {"same-site"}, "Origin": {"http://localhost:3000"}},
			"a browser that only has an Origin": {"Origin": {"https://evil.example"}}, // so does the page's own, over plain HTTP
			"a page without an origin":          {"Origin": {"null"}},
		} {
			header["Leader-Token"] = []string{token}
			w.expect(http.StatusForbidden, http.MethodPost, "http://localhost/steer", stepDown, header)
			for path, want := range map[string]int{"/events": http.StatusForbidden, "/": http.StatusOK, "/page.js": http.StatusOK} {
				w.expect(want, http.MethodGet, "http://localhost"+path, "", header)
			}
		}
		w.expectLeader()
	})
}

// Nothing that isn't a file of this server is executed, and nobody can put the page into a frame.
func TestEveryAnswerHasTheSamePolicy(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, url := range []string{"http://localhost/", "http://localhost/page.js", "http://localhost/nothing", "http://evil.example/"} {
			_, _, header := w.do(http.MethodGet, url, "", nil)
			policy := header.Get("Content-Security-Policy")
			for _, want := range []string{"default-src 'none'", "script-src 'self'", "style-src 'self'", "frame-ancestors 'none'", "require-trusted-types-for 'script'"} {
				if !strings.Contains(policy, want) {
					t.Errorf("%s: no %s in %q", url, want, policy)
				}
			}
			if strings.Contains(policy, "unsafe") || header.Get("X-Content-Type-Options") != "nosniff" || header.Get("Access-Control-Allow-Origin") != "" {
				t.Errorf("%s: %v", url, header)
			}
		}
	})
	files, err := os.ReadDir("page")
	must.Succeed(t, err)
	for _, file := range files {
		text, err := os.ReadFile("page/" + file.Name())
		must.Succeed(t, err)
		if found := regexp.MustCompile(`https?://[^w][^ '"]*|url\(|innerHTML|<style| style=| on\w+="`).Find(text); found != nil {
			t.Errorf("%s has %q: another site, or what the policy forbids", file.Name(), found)
		}
	}
}
