package filestore

import (
	"bytes"
	"context"
	"fmt"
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

// inotifyWatches returns the number of this process's inotify watches.
func inotifyWatches() (watches int) {
	descriptors, _ := filepath.Glob("/proc/self/fdinfo/*")
	for _, descriptor := range descriptors {
		text, _ := os.ReadFile(descriptor) // empty if it has been closed
		watches += bytes.Count(text, []byte("inotify wd:"))
	}
	return watches
}

// leadAll elects a leader in each of n elections, and returns the leaders.
func leadAll(t *testing.T, dir string, n int) []*candidate {
	t.Helper()
	leaders := make([]*candidate, n)
	for i := range leaders {
		leaders[i] = newCandidate(t, dir, "a")
		leaders[i].lease.Key = fmt.Sprint("election-", i)
		leaders[i].mustWin()
	}
	return leaders
}

func TestViewersOfManyElectionsNeedFewInotifyWatches(t *testing.T) {
	needInotify(t)
	dir := fastDir(t)
	leaders := leadAll(t, dir, 30)
	d := newDirectory(dir)
	for _, leader := range leaders {
		d.Watch(t.Context(), leader.lease.Key, "", func(register.Entry) {})
	}

	const most = 17 // including that of the store directory
	await.That(t, "the watches", func() bool { return inotifyWatches() >= most })
	time.Sleep(time.Second) // for any further watches
	if got := inotifyWatches(); got > most {
		t.Errorf("got %d inotify watches for %d elections, want at most %d", got, len(leaders), most)
	}
}

func TestEachOfManyViewersIsNotified(t *testing.T) {
	dir := filepath.Join(fastDir(t), "store")
	d := newDirectory(dir)
	for range 2 { // the polling must start again after the last viewer has left
		ctx, cancel := context.WithCancel(t.Context())
		terms := make([]atomic.Int64, maxSeparateViewers+3)
		for i := range terms {
			name := fmt.Sprint("election-", i)
			d.Watch(ctx, name, "", func(register.Entry) {
				if entry, err := d.Load(ctx, name, register.Requester{}); err == nil {
					terms[i].Store(entry.Term)
				}
			})
		}
		for range 2 {
			for i, leader := range leadAll(t, dir, len(terms)) {
				await.That(t, "a notification for "+leader.lease.Key, func() bool { return terms[i].Load() == leader.lease.Term })
				must.Succeed(t, leader.Release(t.Context(), leader.lease, contract.End{}))
			}
			must.Succeed(t, os.RemoveAll(dir))
		}
		cancel()
		await.That(t, "the end of all viewers", func() bool {
			d.viewers.mu.Lock()
			defer d.viewers.mu.Unlock()
			return d.viewers.separate+len(d.viewers.polled) == 0
		})
	}
}
