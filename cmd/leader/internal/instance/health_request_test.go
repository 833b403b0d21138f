package instance

import (
	"cmp"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"
)

// redirector responds with the status in the path and the Location in the query parameter "to".
func redirector(w http.ResponseWriter, r *http.Request) {
	_, password, _ := r.BasicAuth()
	status, _ := strconv.Atoi(r.URL.Path[1:])
	switch r.URL.Path {
	case "/loop":
		status, r.URL.RawQuery = http.StatusFound, "to=/loop"
	case "/abort":
		panic(http.ErrAbortHandler)
	case "/hang":
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	case "/500-with-password":
		status = http.StatusUnauthorized
		if password == "hunter2" {
			status = http.StatusInternalServerError
		}
	}
	w.Header().Set("Location", r.URL.Query().Get("to"))
	w.WriteHeader(status)
}

func TestHealthCheckFollowsRedirectsToTheSameHost(t *testing.T) {
	t.Parallel()
	start := func(start func(*httptest.Server)) string {
		server := httptest.NewUnstartedServer(http.HandlerFunc(redirector))
		server.Config.ErrorLog = log.New(io.Discard, "", 0) // one handshake is meant to fail
		start(server)
		t.Cleanup(server.Close)
		return server.URL
	}
	app, otherPort, secure := start((*httptest.Server).Start), start((*httptest.Server).Start), start((*httptest.Server).StartTLS)
	to := func(status, location string) string { return "/" + status + "?to=" + url.QueryEscape(location) }
	const failed = "after a redirect: 500 Internal Server Error"
	for name, test := range map[string]struct {
		path, want string // want is the start of the error, or empty
		timeout    time.Duration
	}{
		"no redirect, 401":           {path: "/401", want: "401 Unauthorized"},
		"to 200":                     {path: to("301", "/200")},
		"to 500":                     {path: to("301", "/500"), want: failed},
		"all kinds, to 500":          {path: to("302", to("303", to("307", to("308", "/500")))), want: failed},
		"to a login page":            {path: to("302", "/401")},
		"to the last 4xx status":     {path: to("302", "/499")},
		"to a closed connection":     {path: to("302", "/abort"), want: "after a redirect: "},
		"to a handler that hangs":    {path: to("302", "/hang"), want: "after a redirect: no response", timeout: 100 * time.Millisecond},
		"to another port":            {path: to("302", otherPort+"/500"), want: failed},
		"to HTTPS, 200":              {path: to("302", secure+"/200")},
		"to HTTPS, 500":              {path: to("302", secure+"/500"), want: failed},
		"to another host":            {path: to("302", strings.Replace(app, "127.0.0.1", "localhost", 1)+"/500")},
		"to another scheme":          {path: to("302", strings.Replace(app, "http", "ftp", 1)+"/500")},
		"to an invalid URL":          {path: to("302", "/%zz")},
		"no location":                {path: "/302"},
		"location without redirect":  {path: to("201", "/500")},
		"loop":                       {path: "/loop"},
		"password is kept":           {path: to("302", app+"/500-with-password"), want: failed},
		"password stays at its port": {path: to("302", otherPort+"/500-with-password")},
	} {
		w := Watchdog{url: strings.Replace(app, "//", "//me:hunter2@", 1) + test.path, timeout: cmp.Or(test.timeout, time.Minute)}
		err := w.check(t.Context())
		for err != nil && err.Error() == "no response" && w.timeout < time.Minute { // the machine is busy
			w.timeout *= 4
			err = w.check(t.Context())
		}
		if (err == nil) != (test.want == "") || err != nil && !strings.HasPrefix(err.Error(), test.want) {
			t.Errorf("%s: got the error %v, want %q", name, err, test.want)
		}
	}
	if err := (Watchdog{url: secure + "/200", timeout: time.Minute}).check(t.Context()); err == nil {
		t.Error("an https URL passed with an untrusted certificate")
	}
}
