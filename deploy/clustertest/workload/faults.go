package main

import (
	"bytes"
	"log"
	"net/http"
	"os"
	"runtime"
	"sync/atomic"
)

// slowShutdown is set when the application should take long to exit after SIGTERM.
var slowShutdown atomic.Bool

// serve serves handler on port 8080, along with the /fault/ endpoints that the tests call.
func serve(handler http.Handler) *http.Server {
	var unhealthy atomic.Bool
	mux := http.NewServeMux()
	for name, inject := range map[string]func(){
		"unhealthy":     func() { unhealthy.Store(true) },
		"slow-shutdown": func() { slowShutdown.Store(true) },
		"exit":          func() { os.Exit(0) },
		"crash":         func() { os.Exit(3) },
		"oom":           func() { runtime.KeepAlive(bytes.Repeat([]byte{1}, 1<<30)) },
	} {
		mux.HandleFunc("/fault/"+name, func(http.ResponseWriter, *http.Request) { inject() })
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if unhealthy.Load() {
			http.Error(w, "unhealthy", http.StatusInternalServerError)
			return
		}
		handler.ServeHTTP(w, r)
	})
	server := &http.Server{Addr: ":8080", Handler: mux}
	go func() { log.Print(server.ListenAndServe()) }()
	return server
}

// healthz returns a mux that serves the manifests' application probes.
func healthz() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	return mux
}
