package filestore

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// These tests are not parallel, because a process has only one instance.

func isInotifyOpen() bool {
	inotify.Lock()
	defer inotify.Unlock()
	return inotify.file != nil
}

// needInotify waits for the watches of earlier tests, and skips the test if the user has no instance left.
func needInotify(t *testing.T) {
	t.Helper()
	release := holdInotify()
	isAvailable := whenMoved(t.TempDir()) != nil
	release()
	if !isAvailable {
		t.Skip("inotify is not available")
	}
	await.That(t, "the end of earlier watches", func() bool { return !isInotifyOpen() })
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// watchTerms watches the election, and returns the term of the latest notification.
func watchTerms(ctx context.Context, dir string) *atomic.Int64 {
	var term atomic.Int64
	d := newDirectory(dir)
	d.Watch(ctx, key, "", func(register.Entry) {
		if entry, err := d.Load(ctx, key, register.Requester{}); err == nil {
			term.Store(entry.Term)
		}
	})
	return &term
}

func (c *candidate) mustWin() {
	c.t.Helper()
	state, err := c.bid(contract.Job{})
	c.expect("the bid", state, err, contract.Granted)
}

func TestInotifyReportsARenameAndADeletion(t *testing.T) {
	needInotify(t)
	defer holdInotify()()
	renamed := filepath.Join(t.TempDir(), "renamed")
	deleted := filepath.Join(t.TempDir(), "deleted")
	must.Succeed(t, os.WriteFile(renamed, nil, 0o600))
	must.Succeed(t, os.WriteFile(deleted, nil, 0o600))
	first := whenMoved(renamed)
	second := whenMoved(renamed)
	other := whenMoved(deleted)

	must.Succeed(t, touch(deleted))
	must.Succeed(t, os.Rename(renamed, renamed+"2"))
	await.That(t, "the rename's event", func() bool { return isClosed(first) && isClosed(second) })
	if isClosed(other) {
		t.Error("got an event for a file that was only touched, want none")
	}

	must.Succeed(t, os.Remove(deleted))
	await.That(t, "the deletion's event", func() bool { return isClosed(other) })
}

func TestWatchWithInotifySurvivesTheLossOfItsDirectory(t *testing.T) {
	needInotify(t)
	parent := filepath.Join(fastDir(t), "parent")
	dir := filepath.Join(parent, "store")
	leader := newCandidate(t, dir, "a")
	leader.mustWin()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	term := watchTerms(ctx, dir)
	await.That(t, "an instance", isInotifyOpen)

	for _, loss := range []struct {
		name  string
		cause func() error
	}{
		{name: "no loss", cause: func() error { return nil }},
		{name: "a deletion", cause: func() error { return os.RemoveAll(dir) }},
		{name: "a move", cause: func() error { return os.Rename(dir, dir+".old") }},
		{name: "a move of the parent", cause: func() error { return os.Rename(parent, parent+".old") }},
	} {
		must.Succeed(t, leader.Release(t.Context(), leader.lease, contract.End{}))
		time.Sleep(5 * minPollInterval) // lets the watch wait for an event
		must.Succeed(t, loss.cause())
		leader = newCandidate(t, dir, "a")
		leader.mustWin()
		await.That(t, "a notification after "+loss.name, func() bool { return term.Load() == leader.lease.Term })
	}

	cancel()
	await.That(t, "the instance to be closed", func() bool { return !isInotifyOpen() })
}

// A queue of brief commands can wait for long, but each term in it is short.
func TestWatchOfBriefTermsOpensNoInstance(t *testing.T) {
	needInotify(t)
	dir := fastDir(t)
	leader := newCandidate(t, dir, "a")
	leader.mustWin()
	// The watch itself starts each term, so that a stall of this test cannot make one long.
	var terms atomic.Int64
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	defer func() {
		cancel()
		<-ended
	}()
	go func() {
		defer close(ended)
		newDirectory(dir).election(key).watch(ctx, "", func(entry register.Entry) {
			if entry.Version == "" { // each term has two changes, so the watch misses one
				err := leader.Release(t.Context(), leader.lease, contract.End{})
				if _, bidErr := leader.bid(contract.Job{}); err != nil || bidErr != nil {
					t.Errorf("got the errors %v and %v, want the next term", err, bidErr)
				}
				terms.Add(1)
			}
		})
	}()
	for want := int64(20); want <= pollsBeforeInotify+20; want += 20 {
		await.That(t, "more terms", func() bool { return terms.Load() > want })
	}
	if isInotifyOpen() {
		t.Error("the watch has opened an inotify instance, want none")
	}
}
