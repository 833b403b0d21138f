package examples

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"time"

	"example.com/leaderelection"
)

// Forward returns middleware that passes requests to handler on the leader, and proxies them to the
// leader on every other instance. Each instance must advertise its URL with
// [leaderelection.WithAddress]. A request that arrives during a leader change waits for the new
// leader.
func Forward(election *leaderelection.Election, handler http.Handler) http.Handler {
	var cached atomic.Pointer[leaderelection.LeaderInfo] // avoids a store query per request
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 10<<20)) // buffered for retries
		if err != nil {
			http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
			return
		}
		for {
			r.Body = io.NopCloser(bytes.NewReader(body))
			if election.IsLeader() {
				handler.ServeHTTP(w, r)
				return
			}
			if r.Header.Get(forwarded) != "" { // the sender mistook this instance for the leader
				w.WriteHeader(http.StatusMisdirectedRequest)
				return
			}
			leader := cached.Load()
			if leader == nil {
				leader, err = election.AwaitLeader(r.Context())
				if err != nil {
					http.Error(w, err.Error(), http.StatusServiceUnavailable)
					return
				}
				cached.Store(leader)
			}
			if forward(w, r, leader.Address) {
				return
			}
			cached.CompareAndSwap(leader, nil)
			time.Sleep(10 * time.Millisecond)
		}
	})
}

const forwarded = "X-Forwarded-To-Leader"

var errMisdirected = errors.New("this instance is no longer the leader")

// forward proxies the request to address and reports whether a response was written. If not, no
// instance has started to process the request, so it is safe to retry.
func forward(w http.ResponseWriter, r *http.Request, address string) (answered bool) {
	leader, err := url.Parse(address)
	if err != nil || leader.Host == "" {
		http.Error(w, "the leader has no address: use leaderelection.WithAddress", http.StatusBadGateway)
		return true
	}
	answered = true
	proxy := httputil.ReverseProxy{
		Rewrite: func(request *httputil.ProxyRequest) {
			request.SetURL(leader)
			request.SetXForwarded()
			request.Out.Header.Set(forwarded, "yes")
		},
		ModifyResponse: func(response *http.Response) error {
			if response.StatusCode == http.StatusMisdirectedRequest {
				return errMisdirected
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			dial := (*net.OpError)(nil)
			if errors.Is(err, errMisdirected) || errors.As(err, &dial) && dial.Op == "dial" {
				answered = false
				return
			}
			http.Error(w, err.Error(), http.StatusBadGateway) // no retry: the leader may have processed it
		},
	}
	proxy.ServeHTTP(w, r)
	return answered
}
