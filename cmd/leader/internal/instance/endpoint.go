package instance

import (
	"errors"
	"log/slog"
	"net"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"example.com/leaderelection"
	"example.com/leaderelection/leaderhttp"
	"example.com/leaderelection/leadermetrics"
)

// maxEndpointHeaderBytes is lower than the dashboard's limit, because a sidecar has little memory and
// its clients are not browsers. net/http allows 4 KiB more.
const maxEndpointHeaderBytes = 4 << 10

// endpoint is an election observer that serves this instance's status and metrics over HTTP, if
// --listen is set.
type endpoint struct {
	handler  *leaderhttp.Handler
	metrics  *leadermetrics.Metrics
	mux      *http.ServeMux
	listener net.Listener
	server   *http.Server // nil without --listen
}

// openEndpoint listens on address, unless it is empty. It is called before joining the election,
// because an instance that cannot serve its health probes must not be elected.
func openEndpoint(address string, log *slog.Logger) (*endpoint, error) {
	s := &endpoint{handler: leaderhttp.New(), metrics: leadermetrics.New(), mux: http.NewServeMux()}
	if address == "" {
		return s, nil
	}
	var err error
	s.listener, err = Listen(address)
	if err != nil {
		return nil, err
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.metrics)
	s.mux.Handle("/", s.handler)
	s.mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	s.server = NewServer(s.mux, log)
	s.server.MaxHeaderBytes = maxEndpointHeaderBytes
	return s, nil
}

// Observe implements [leaderelection.Observer].
func (e *endpoint) Observe(event leaderelection.Event) {
	e.handler.Observe(event)
	e.metrics.Observe(event)
}

// start starts serving in the background.
func (e *endpoint) start() {
	if e.server != nil {
		go func() { _ = e.server.Serve(e.listener) }() // returns after close
	}
}

// close closes the listener and all connections immediately. It does not wait for requests to
// finish, because event streams never do. By the time close is called, this instance is no longer
// the leader.
func (e *endpoint) close() {
	if e.server != nil {
		_ = errors.Join(e.server.Close(), e.listener.Close())
	}
}
