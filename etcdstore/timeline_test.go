//go:build linux || darwin

package etcdstore

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// The cluster keeps its ID, and a watcher has no etcd lease that could expire, so only the revision
// reveals the restore.
func TestF21WatchRestartsAfterARestore(t *testing.T) {
	t.Parallel()
	server := servertest.StartEtcd(t, 1)
	client := connect(t, server.Endpoints())
	store := New(client)
	restore := server.Snapshot()
	awaitEtcd(t, client)
	for range 20 {
		_, err := client.Put(t.Context(), "other", "")
		must.Succeed(t, err)
	}
	notifications := store.Watch(t.Context(), election, "")
	awaitNotification := func(what string) {
		t.Helper()
		await.That(t, what, func() bool { return len(notifications) > 0 })
		<-notifications
	}
	awaitNotification("the watch")

	restore()
	awaitEtcd(t, client)
	_, err := store.Read(t.Context(), contract.Candidate{Key: election})
	must.Succeed(t, err)
	awaitNotification("the restarted watch")
	leadOnce(t, store, election)
	awaitNotification("a notification of the new term")
}

func TestLateRepliesDoNotRestartWatches(t *testing.T) {
	t.Parallel()
	var line timeline
	before := line.current()
	line.check(before, 11)
	line.check(before, 10)
	line.advance(line.current(), 9)
	if now := line.current(); now.rewound != before.rewound || now.revision != 11 {
		t.Errorf("got %+v after reordered replies, want revision 11 and no rewind", now)
	}

	before = line.current()
	line.check(before, 5)
	restored := line.current()
	line.check(before, 6)
	line.check(before, 12)
	line.advance(before, 13)
	if now := line.current(); now != restored {
		t.Errorf("got %+v after replies to requests from before the rewind, want %+v", now, restored)
	}
}
