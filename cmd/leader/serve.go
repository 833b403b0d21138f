package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/leaderhttp"
	"example.com/leaderelection/leadermetrics"
)

// defaultListen is where leader serve answers.
const defaultListen = "127.0.0.1:4040"

func newServeCommand() *cobra.Command {
	var p participant
	var grace time.Duration
	var attended bool
	var watched watchdogOptions
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Take part for another program, which asks by HTTP whether it leads",
		Long: `Take part in an election for an application beside it (a sidecar), which asks by
HTTP whether it leads:
  /leader   200 if this instance leads at this moment, 503 if not; both with
            JSON, in which term is a fencing token
  /livez    200
  /readyz   200 while it takes part, whoever leads; else 503, and why
  /events   what happens, as server-sent events
  /metrics  for Prometheus

The application must ask each time before it does what only the leader may do.
It must stop when the answer is 503 or doesn't come: leader cannot stop it.

When leader is stopped (TERM, INT, HUP) or asked to step down, it answers 503 at
once, and releases the lease after --grace. Choose --grace longer than the
application takes to ask again, and to stop. When the lease is lost, it has a
tenth of --ttl for that. A second TERM or INT ends leader at once. Then the
lease runs out, as when leader is killed: --grace can't hold it.

With --check, leader takes part only while that URL of the application answers
below 400, at least once in --watchdog. It must answer also while it follows.
If it doesn't, a term ends as after a step-down, and /readyz says why. The URL
must look at the work itself: see docs/hangs.md.

If leader can start and stop the application, leader run is safer.

With --attended, leader takes part only while the application lives. When that
dies, another instance leads at once. For that, the application holds GET /lead
open, which tells it when it leads, and when it must stop: docs/sidecar.md says
how, and has clients to begin with. To see the leader, use /leader: a request to
/lead is taken for the application. After a stop or a step-down, the lease is
released when the application hangs up. It has --grace for that, so choose that
longer than its longest step. --attended works on Linux only.`,
		Example: `  leader serve --store redis://localhost:6379 --key nightly
  curl --fail http://127.0.0.1:4040/leader && ./do-what-only-one-may-do

  leader serve --attended --key nightly`,
		RunE: func(cmd *cobra.Command, _ []string) error { return p.serve(cmd.Context(), grace, attended, watched) },
	}
	p.addTo(cmd)
	cmd.Flags().DurationVar(&grace, "grace", 5*time.Second, "how long leader keeps the lease, so that the application can notice and stop")
	cmd.Flags().BoolVar(&attended, "attended", false, "take part only while the application holds /lead open")
	watched.addTo(cmd, "longest time without an answer from --check (default 1m)")
	p.listen = defaultListen
	cmd.Flags().Lookup("listen").DefValue = defaultListen
	return cmd
}

func (p *participant) serve(ctx context.Context, grace time.Duration, attended bool, watched watchdogOptions) error {
	if err := cmp.Or(p.complete(), watched.complete()); err != nil {
		return err
	}
	if p.listen == "" {
		return errors.New("--listen is empty: give the address to answer at, such as " + defaultListen)
	}
	if watched.within > 0 && watched.check == "" {
		return errors.New("--watchdog needs --check here: a URL of the application, whose answers show that it works")
	}
	if _, err := uptime(); err != nil && attended {
		return fmt.Errorf("--attended needs Linux, and /proc is missing here: %w", err)
	}
	stops, hungUp := []os.Signal{os.Interrupt, syscall.SIGTERM}, make(chan os.Signal, 1)
	err := p.takePart(newLease(p.config.LockTTL), func(m member) error {
		machine.Outlasts(m.election) // nobody sees the application stop

		if !signal.Ignored(syscall.SIGHUP) { // as by nohup
			stops = append(stops, syscall.SIGHUP)
			signal.Notify(hungUp, syscall.SIGHUP)
		}
		ctx, stop := signal.NotifyContext(ctx, stops...)
		defer stop()
		context.AfterFunc(ctx, func() { time.AfterFunc(sameSignal, stop) }) // from then on a second signal ends leader at once, grace or not
		attendance := newAttendance(m, attended, grace)
		attendance.watchdog = watched
		m.sidecar.mux.HandleFunc("GET /lead", attendance.serveLead)
		if attended { // before anybody can ask
			m.standAside(errNoApplication)
		}
		m.sidecar.serve()
		defer m.systemd.serve(ctx)()
		if attended {
			return attendance.lead(ctx, p.config.RetryInterval)
		}
		return m.leadWhileItAnswers(ctx, watched, func(term context.Context) error {
			<-term.Done()
			if cause := context.Cause(term); errors.Is(cause, leaderelection.ErrStopped) || errors.Is(cause, leaderelection.ErrResigned) {
				m.log.Info("keeping the lease for --grace, so that the application can stop", "grace", grace)
				time.Sleep(grace) // the lease is renewed until this returns
			}
			return nil
		})
	}, leaderelection.WithDrainTimeout(max(grace, p.config.LockTTL)+leaderelection.DefaultDrainTimeout))
	if err == nil && len(hungUp) > 0 {
		return exitWith(statusSignalled + int(syscall.SIGHUP)) // nobody has asked for its end, so that is no success
	}
	return err
}

// sidecar answers by HTTP how this instance stands, if that was asked for. It observes the
// election.
type sidecar struct {
	handler  *leaderhttp.Handler
	metrics  *leadermetrics.Metrics
	mux      *http.ServeMux
	listener net.Listener
	server   *http.Server // nil: nobody asked for it
}

// sidecar opens the address before the instance takes part: one whose probes can't be
// answered must not be elected.
func (p *participant) sidecar(log *slog.Logger) (*sidecar, error) {
	s := &sidecar{handler: leaderhttp.New(), metrics: leadermetrics.New(), mux: http.NewServeMux()}
	if p.listen == "" {
		return s, nil
	}
	var err error
	if s.listener, err = listen(p.listen); err != nil {
		return nil, err
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.metrics)
	s.mux.Handle("/", s.handler)
	s.mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	s.server = newServer(s.mux, log)
	return s, nil
}

// Observe tells both.
func (s *sidecar) Observe(event leaderelection.Event) {
	s.handler.Observe(event)
	s.metrics.Observe(event)
}

// serve returns at once.
func (s *sidecar) serve() {
	if s.server != nil {
		go func() { _ = s.server.Serve(s.listener) }() // until close
	}
}

// close hangs up on everybody: listeners to events would stay for ever. Nobody leads
// here any more when it is called.
func (s *sidecar) close() {
	if s.server != nil {
		_ = errors.Join(s.server.Close(), s.listener.Close())
	}
}
