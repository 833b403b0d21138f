//go:build unix

package filestore_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// The lease lasts an hour here, so a stall cannot end it, and the second instance can rebuild only if
// the first has released it.
func TestOnDemandGuideRunsOneRebuildAtATime(t *testing.T) {
	t.Parallel()
	program := strings.NewReplacer(
		`leaderelection.NewConfig("rebuild")`, `&leaderelection.Config{RedisKeyName: "rebuild", LockTTL: time.Hour, HeartbeatInterval: 10 * time.Minute}`,
		"page <= 30", "page <= 3600",
	).Replace(docexample.Block(t, "../docs/guides/on-demand.md", "package main"))
	fleet := docexample.NewFleet(t, program)
	first, second := startRebuilder(t, fleet), startRebuilder(t, fleet)
	host, err := os.Hostname()
	must.Succeed(t, err)
	conflict := "409 already running on " + host

	first.mustRespond(t, "202")
	first.Await("indexed page 1") // after the response
	first.mustRespond(t, conflict)
	second.mustRespond(t, conflict)

	first.Stop()
	first.Await("the rebuild failed")
	second.mustRespond(t, "202")
	second.Await("indexed page 1")
	second.Stop()
}

// A rebuilder is an instance of the guide's program.
type rebuilder struct {
	*docexample.Instance
	url string
}

func startRebuilder(t *testing.T, fleet *docexample.Fleet) rebuilder {
	t.Helper()
	port := servertest.FreePort()
	r := rebuilder{Instance: fleet.Start(fmt.Sprint("PORT=", port)), url: fmt.Sprintf("http://localhost:%d/rebuild", port)}
	await.That(t, "the program to listen", func() bool {
		response, err := http.Get(r.url) // only a POST starts a rebuild
		return err == nil && response.Body.Close() == nil
	})
	return r
}

// mustRespond requests a rebuild, and compares the response's status and body with want.
func (r rebuilder) mustRespond(t *testing.T, want string) {
	t.Helper()
	response, err := http.Post(r.url, "", nil)
	must.Succeed(t, err)
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	must.Succeed(t, err)
	if got := strings.TrimSpace(fmt.Sprintf("%d %s", response.StatusCode, body)); got != want {
		t.Fatalf("got the response %q, want %q", got, want)
	}
}
