package dashboard_test

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"example.com/leaderelection/internal/proof/must"
)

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
