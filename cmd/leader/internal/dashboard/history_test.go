package dashboard_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestMomentsAreReadWithoutTheStore(t *testing.T) {
	inWorld(t, func(w *world) {
		const url = "http://localhost/moment"
		for _, test := range []struct {
			line, want string
			status     int
		}{
			{line: "1970-01-01T00:00:02Z", status: http.StatusOK, want: `{"date":"1970-01-01","isYearAssumed":false,"time":"00:00:02","zone":"UTC"}`},
			{line: "yesterday", status: http.StatusBadRequest, want: "no time of day"},
			{line: strings.Repeat("9:05 ", 20_000), status: http.StatusBadRequest, want: "longer than 64 KiB"},
		} {
			if got := w.expect(test.status, http.MethodPost, url, test.line, nil); !strings.Contains(got, test.want) {
				w.t.Errorf("%.40q: got %q, want %q", test.line, got, test.want)
			}
		}
		if calls := w.store.calls.Load(); calls != 0 {
			w.t.Errorf("got %d store calls, want none", calls)
		}
	})
}
