package dashboard

import (
	"net"
	"net/http"
	"slices"
	"strings"
)

// guard rejects requests for unknown host names, and sets security headers that allow browsers to
// run only the dashboard's scripts.
//
// The host check prevents DNS rebinding, in which an attacker's domain starts resolving to
// 127.0.0.1 while the attacker's page is open. The browser then treats this server as part of the
// attacker's site, but still sends that domain in the Host header.
func guard(hosts []string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; "+
			"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'")
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("Cross-Origin-Resource-Policy", "same-origin")
		header.Set("Cache-Control", "no-store")
		if !isAllowedHost(r.Host, hosts) {
			http.Error(w, "This host name is not allowed. Start leader dashboard with --allowed-hosts NAME, or use localhost or an IP address.", http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isAllowedHost reports whether a Host header is an IP address or one of hosts.
func isAllowedHost(hostHeader string, hosts []string) bool {
	name, _, err := net.SplitHostPort(hostHeader)
	if err != nil {
		name = hostHeader
	}
	name = strings.TrimSuffix(strings.TrimPrefix(name, "["), "]")
	return net.ParseIP(name) != nil || slices.ContainsFunc(hosts, func(allowed string) bool { return strings.EqualFold(name, allowed) })
}

// sameOriginOnly rejects cross-origin browser requests, including GET requests, so that another
// site cannot even cause reads from the store.
func sameOriginOnly(next http.HandlerFunc) http.HandlerFunc {
	protection := http.NewCrossOriginProtection()
	return func(w http.ResponseWriter, r *http.Request) {
		asPost := *r
		asPost.Method = http.MethodPost // Check always allows GET
		if protection.Check(&asPost) != nil {
			http.Error(w, "Cross-origin requests are not allowed. If this request came from the dashboard, configure the reverse proxy to forward the Host header.", http.StatusForbidden)
			return
		}
		next(w, r)
	}
}
