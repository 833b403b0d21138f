package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"sync"
	"time"
)

// reports is an application beside "leader serve --attended". It follows docs/reference/sidecar.md,
// but checks only the wall clock, because the tests never change it.
func reports(ctx context.Context) error {
	serve(healthz())
	ctx = afterShutdown(ctx)
	var current grant
	go func() {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			if err := current.attend(); err != nil {
				log.Print(err)
			}
		}
	}()
	for ; ctx.Err() == nil; time.Sleep(stepInterval) {
		current.step()
	}
	return nil
}

// grant is the term that the sidecar last reported, and its deadline.
type grant struct {
	mu    sync.Mutex
	term  int64
	until time.Time
}

func (g *grant) step() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := time.Now(); now.Before(g.until) {
		logWork("reports", g.term, now)
	}
}

func (g *grant) set(term int64, until time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.term, g.until = term, until
}

// attend holds GET /lead open until the sidecar says "stop" or closes the connection.
func (g *grant) attend() error {
	response, err := http.Get(fmt.Sprintf("http://127.0.0.1:4040/lead?pid=%d", os.Getpid()))
	if err != nil {
		return err
	}
	defer func() {
		g.set(0, time.Time{}) // closing the connection tells the sidecar that the work has stopped
		_ = response.Body.Close()
	}()
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		var (
			word  string
			term  int64
			until float64
		)
		_, _ = fmt.Sscan(lines.Text(), &word, &term, &until) // only "lead" has all three fields
		if word == "stop" {
			return nil
		}
		g.set(term, time.UnixMilli(int64(until*1000)))
	}
	return lines.Err()
}
