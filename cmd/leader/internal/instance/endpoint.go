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

// endpoint answers by HTTP how this instance stands, if that was asked for. It observes the
// election.
type endpoint struct {
	handler  *leaderhttp.Handler
	metrics  *leadermetrics.Metrics
	mux      *http.ServeMux
	listener net.Listener
	server   *http.Server // nil: nobody asked for it
}

// openEndpoint opens the address before the instance takes part: one whose probes can't be
// answered must not be elected.
func openEndpoint(address string, log *slog.Logger) (*endpoint, error) {
	s := &endpoint{handler: leaderhttp.New(), metrics: leadermetrics.New(), mux: http.NewServeMux()}
	if address == "" {
		return s, nil
	}
	var err error
	if s.listener, err = Listen(address); err != nil {
		return nil, err
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.metrics)
	s.mux.Handle("/", s.handler)
	s.mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	s.server = NewServer(s.mux, log)
	return s, nil
}

// Observe tells both.
func (s *endpoint) Observe(event leaderelection.Event) {
	s.handler.Observe(event)
	s.metrics.Observe(event)
}

// start returns at once.
func (s *endpoint) start() {
	if s.server != nil {
		go func() { _ = s.server.Serve(s.listener) }() // until close
	}
}

// close hangs up on everybody: listeners to events would stay for ever. Nobody leads
// here any more when it is called.
func (s *endpoint) close() {
	if s.server != nil {
		_ = errors.Join(s.server.Close(), s.listener.Close())
	}
}
