package instance

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
)

// maxRedirects limits the redirects that one health check follows.
const maxRedirects = 10

// The transports of health checks, by the scheme of the --check URL. They use no proxy, which could
// respond in the application's place. They open a new connection for each request, because an
// application that no longer accepts connections is not healthy.
//
// A check that starts with plain HTTP has not authenticated the server, and does not do so after a
// redirect to HTTPS either: the certificate is rarely valid for an address such as 127.0.0.1.
var checkTransports = map[string]http.RoundTripper{
	"http":  &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
	"https": &http.Transport{DisableKeepAlives: true},
}

// check sends one health check. Its errors omit the URL, which can contain a password.
//
// It follows redirects to the same host, as the kubelet's probes do. A redirect is a success unless
// it ends in a 5xx status or gets no response, so a check that is sent to a login page, to another
// host or into a loop passes.
func (w Watchdog) check(ctx context.Context) error {
	// The timeout allows for the request being queued behind the other checks in flight.
	ctx, cancel := context.WithTimeoutCause(ctx, maxConcurrentChecks*w.timeout, errors.New("no response"))
	defer cancel()
	first, _ := url.Parse(w.url) // Complete has validated the URL
	status, next, err := get(ctx, first, first)
	if err != nil {
		return err
	}
	if status >= http.StatusBadRequest {
		return statusError(status)
	}
	for redirects := 0; next != nil && redirects < maxRedirects; redirects++ {
		status, next, err = get(ctx, first, next)
		if netErr, ok := errors.AsType[*net.OpError](err); ok {
			err = netErr.Err // omit the source port, which differs for each request
		} else if status >= http.StatusInternalServerError {
			err = statusError(status)
		}
		if err != nil {
			return fmt.Errorf("after a redirect: %w", err)
		}
	}
	return nil
}

func statusError(status int) error {
	return errors.New(strings.TrimSpace(fmt.Sprint(status, " ", http.StatusText(status))))
}

// get requests target for a check that started at first. next is the redirect to follow, or nil.
func get(ctx context.Context, first, target *url.URL) (status int, next *url.URL, err error) {
	request := (&http.Request{Method: http.MethodGet, URL: target, Header: make(http.Header)}).WithContext(ctx)
	// Another port can belong to another program, which must not get the password.
	if first.User != nil && target.Scheme == first.Scheme && strings.EqualFold(target.Host, first.Host) {
		password, _ := first.User.Password()
		request.SetBasicAuth(first.User.Username(), password)
	}
	response, err := checkTransports[first.Scheme].RoundTrip(request)
	if err != nil {
		return 0, nil, err
	}
	_ = response.Body.Close()
	return response.StatusCode, redirectOf(response, target), nil
}

// redirectOf returns the URL to which a response from the given URL redirects, or nil unless that
// is an HTTP URL on the same host.
func redirectOf(response *http.Response, from *url.URL) *url.URL {
	switch response.StatusCode {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
	default:
		return nil
	}
	location := response.Header.Get("Location")
	next, err := from.Parse(location)
	if location == "" || err != nil || checkTransports[next.Scheme] == nil || !strings.EqualFold(next.Hostname(), from.Hostname()) {
		return nil
	}
	return next
}
