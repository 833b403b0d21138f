package main

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"time"
)

// orders is the application of deploy/kubernetes/follow-leader.yaml. Its work is serving requests,
// which it rejects unless the sidecar confirms that this pod leads.
func orders(ctx context.Context) error {
	mux := healthz()
	mux.HandleFunc("/order", func(w http.ResponseWriter, _ *http.Request) {
		// Checking before and after shows that the timestamp lies within the term.
		before, now, after := leadingTerm(), time.Now(), leadingTerm()
		if before == 0 || before != after {
			http.Error(w, "not the leader", http.StatusServiceUnavailable)
			return
		}
		logWork("orders", before, now)
	})
	server := serve(mux)
	<-ctx.Done()
	err := server.Close()
	if slowShutdown.Load() {
		time.Sleep(35 * time.Second) // within the pod's grace period
	}
	return err
}

// leadingTerm returns the term in which this pod leads, or 0.
func leadingTerm() int64 {
	response, err := http.Get(os.Getenv("LEADER_URL"))
	if err != nil {
		return 0
	}
	defer func() { _ = response.Body.Close() }()
	var status struct{ Term int64 }
	if json.NewDecoder(response.Body).Decode(&status) != nil || response.StatusCode != http.StatusOK {
		return 0
	}
	return status.Term
}

// client sends requests to the orders-leader Service. Each uses a new connection, so that it goes
// to the Service's current endpoint. Failures show up as gaps in the log of orders.
func client(ctx context.Context) error {
	url := "http://" + os.Getenv("ORDERS_LEADER_SERVICE_HOST") + "/order"
	sender := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for ; ctx.Err() == nil; time.Sleep(stepInterval) {
		go func() {
			if response, err := sender.Get(url); err == nil {
				_ = response.Body.Close()
			}
		}()
	}
	return nil
}
