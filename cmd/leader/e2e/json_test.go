//go:build unix

package e2e

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
)

// The golden files in the packages report and doctor pin the fields of each type. This test pins which type each command prints.
func TestJSONOutputOfEachCommand(t *testing.T) {
	t.Parallel()
	server := redisWithoutQuarantine(t)
	candidates(t, server.URL(), "first", "second")
	expectFields := func(command, output, want string) {
		t.Helper()
		fields := decode[map[string]any](t, output, json.Unmarshal)
		if got := strings.Join(slices.Sorted(maps.Keys(fields)), " "); got != want {
			t.Errorf("leader %s printed the fields %q, want %q", command, got, want)
		}
	}
	const status = "at candidates condition election leader remainingSeconds state term ttlSeconds"
	for _, test := range []struct{ command, want string }{
		{"status --key nightly", status},
		{"list", "elections"},
		{"history --key nightly", "at election orders terms"},
		{"doctor --key nightly --ttl 1m", "answer checks election heartbeatSeconds retrySeconds status ttlSeconds"},
		{"step-down --key nightly", "election from leaderlessSeconds to"},
		{"pause --key nightly --keep-leader", "at candidates condition election leader pause remainingSeconds state term ttlSeconds"},
		{"resume --key nightly", status},
		{"end-quarantine --key other", "election ended heard remainingSeconds"},
		{"forget --key other", "elections"},
	} {
		got := callOn(server.URL(), strings.Fields(test.command+" --output json")...)
		expectFields(test.command, got.stdout, test.want)
	}
	for url, want := range map[string]string{server.URL(): status, unreachableURL: "at election error state"} {
		watch := startOn(t, url, "watch", "--key", "nightly", "--output", "json")
		watch.awaitOutput("\n")
		line, _, _ := strings.Cut(watch.stdout.String(), "\n")
		expectFields("watch", line, want)
	}
}
