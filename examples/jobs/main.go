// Jobs is a complete program that runs a migration and three scheduled jobs on Redis, meant to be
// copied. Run it from this directory in several terminals:
//
//	go run . -redis localhost:6379 -listen localhost:8080 -admin localhost:9080 # other ports in each
//
// One instance runs the migration, and the others wait until it has succeeded. Each job then runs on
// one instance at each of its times. To see a job fail within a minute, and to repeat that run:
//
//	redis-cli set price oops
//	curl -s --noproxy '*' localhost:8080/metrics | grep job_last_run_failed
//	redis-cli set price 100
//	curl -X POST --noproxy '*' localhost:9080/jobs/snapshot/run
//
// The admin address has no authentication, so keep it on loopback, and reach it through SSH or
// "kubectl port-forward".
package main

import (
	"context"
	"flag"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/leadermetrics"
	"example.com/leaderelection/redisstore"
)

func main() {
	redisAddress := flag.String("redis", "localhost:6379", "`address` of Redis")
	listen := flag.String("listen", "localhost:8080", "`address` for metrics")
	admin := flag.String("admin", "localhost:9080", "loopback `address` for repeating a run")
	flag.Parse()
	if err := run(*redisAddress, *listen, *admin); err != nil {
		slog.Error("service failed", "error", err)
		os.Exit(1)
	}
}

func run(redisAddress, listen, admin string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()

	// The elections have their own client, which follows a planned failover and which no job can keep busy.
	electionClient := redisstore.NewClient(&redis.Options{Addr: redisAddress}, nil)
	defer func() { _ = electionClient.Close() }()
	dataClient := redis.NewClient(&redis.Options{Addr: redisAddress})
	defer func() { _ = dataClient.Close() }()
	store, shop := redisstore.New(electionClient), shop{redisDatabase{dataClient}}

	metrics := leadermetrics.New()
	prometheus.MustRegister(metrics)
	scheduler, err := newScheduler(store, shop.jobs(), leaderelection.WithObserver(metrics))
	if err != nil {
		return err
	}
	routes := http.NewServeMux()
	routes.Handle("GET /metrics", promhttp.Handler())
	metricsServer, err := serve(listen, routes)
	if err != nil {
		return err
	}
	defer func() { _ = metricsServer.Close() }()

	if err := migrateOnce(ctx, store, shop.migrate); err != nil {
		if ctx.Err() != nil { // a signal arrived first
			return nil
		}
		return err
	}
	adminServer, err := serve(admin, scheduler.adminHandler())
	if err != nil {
		return err
	}
	defer func() { _ = adminServer.Close() }()

	// After a signal, a run that was requested through the admin address gets the same 10 seconds
	// to finish as a scheduled run.
	adminDone := make(chan struct{})
	context.AfterFunc(ctx, func() {
		defer close(adminDone)
		grace, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = adminServer.Shutdown(grace)
	})
	err = scheduler.run(ctx)
	stop()
	<-adminDone
	scheduler.stop()
	return err
}

func serve(address string, handler http.Handler) (*http.Server, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(listener) }()
	return server, nil
}

// redisDatabase keeps the shop's data in Redis.
type redisDatabase struct{ client *redis.Client }

func (r redisDatabase) Get(ctx context.Context, key string) (string, error) {
	return r.client.Get(ctx, key).Result()
}

func (r redisDatabase) Add(ctx context.Context, key, value string) error {
	return r.client.SetNX(ctx, key, value, 0).Err()
}

func (r redisDatabase) Delete(ctx context.Context, key string) error {
	return r.client.Del(ctx, key).Err()
}
