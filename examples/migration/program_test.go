//go:build unix

package migration_test

import (
	"os"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
)

const guide = "../../docs/guides/moving.md"

// buildProgram compiles the program in testdata with the guide's code, and returns its path. It
// changes only the old lock, the timing and the address.
func buildProgram(t *testing.T) string {
	t.Helper()
	// A test of package advisorylock checks that after.go is the guide's code.
	before := replace(t, read(t, "../advisorylock/before.go"),
		"\npackage advisorylock", "\npackage main",
		`conn.ExecContext(ctx, "SELECT pg_advisory_lock(42)")`, "takeAdvisoryLock(ctx, conn)",
	)
	after := replace(t, read(t, "../advisorylock/after.go"),
		"package advisorylock", "package main",
		"time.NewTicker(time.Second)", "time.NewTicker(*interval)",
	)
	lead := replace(t, docexample.Block(t, guide, `config := leaderelection.NewConfig("myapp:leader")`),
		`&redis.Options{Addr: "localhost:6379"}`, "options",
	)
	schedule := replace(t, docexample.Block(t, guide, "schedule, err :="),
		"0 4 * * *", "@every 1s",
		// As with a real schedule, an instance that waits for a lock must retry before the next run.
		"election, err :=", "config.RetryInterval = 200 * time.Millisecond\nelection, err :=",
	)
	onRedis := replace(t, read(t, "testdata/redis.go"),
		"// GUIDE: Lead", lead,
		"// GUIDE: RunSchedule", schedule,
		"// GUIDE: election", replace(t, schedule, "return election.RunSchedule(ctx, sendInvoices)", ""),
		"// GUIDE: sendOnce", docexample.Block(t, guide, "sendOnce :="),
	)
	return docexample.Build(t, before, after, onRedis, read(t, "testdata/postgres.go"), read(t, "testdata/main.go"))
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	must.Succeed(t, err)
	return string(text)
}

// replace applies pairs of old and new text, and fails the test if an old text is missing.
func replace(t *testing.T, code string, pairs ...string) string {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(code, pairs[i]) {
			t.Fatalf("got code without %q, want it to have that text:\n%s", pairs[i], code)
		}
	}
	return strings.NewReplacer(pairs...).Replace(code)
}
