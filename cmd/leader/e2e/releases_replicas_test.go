//go:build unix

package e2e

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/releases"
)

// A primary without replicas marks the record's header (format 11). An instance without
// acknowledgments must lead after a quarantine, as in a rollback that also turns them off.
func TestBesideReleasesWithMissingReplicas(t *testing.T) {
	t.Parallel()
	besideEachRelease(t, func(t *testing.T, _ releases.Release, old string) {
		server := redistest.Start(t, redistest.WithConfig("repl-diskless-sync-delay", "0"))
		p := versionPair{url: longTimeoutURL(server), versions: [2]string{os.Args[0], old}}
		run := func(version int, flags string) *process {
			return p.start(t, version, append(strings.Fields("run --key jobs --ttl 5s "+flags), readLineCommand...)...)
		}
		stop := func(instance *process) {
			instance.signal(syscall.SIGTERM)
			instance.status()
		}
		first := run(0, "--replica-acks 1")
		client := server.Client(t)
		await(t, "the mark", func() bool { return strings.Contains(client.Get(t.Context(), "{jobs}:record").Val(), " alone:") })
		stop(first)

		released := run(1, "")
		released.awaitLog("leading")
		redistest.Start(t).Follow(server)
		current := run(0, "--replica-acks 1")
		stop(released)
		current.awaitLog("leading")
	})
}
