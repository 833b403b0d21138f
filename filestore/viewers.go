package filestore

import (
	"context"
	"slices"
	"sync"
	"time"

	"example.com/leaderelection/register"
)

// A viewer is a watch without a candidate. A dashboard has one for each election, which would use up
// the user's inotify watches, and would need a goroutine with a large stack for each. So only the
// first few viewers of a Store watch as candidates do, and one goroutine polls for all others.
const (
	maxSeparateViewers    = 16
	pollIntervalPerViewer = 100 * time.Microsecond // if that adds up to more than maxPollInterval
)

type viewer struct {
	election
	ctx    context.Context
	notify func(register.Entry)
	last   string // the version at the last notification
}

// viewers has the viewers of a Store.
type viewers struct {
	mu       sync.Mutex
	separate int       // the number that have a goroutine
	polled   []*viewer // the others; poll runs while there are any
}

func (all *viewers) add(v *viewer) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.separate < maxSeparateViewers {
		all.separate++
		go all.watchSeparately(v)
		return
	}
	all.polled = append(all.polled, v)
	if len(all.polled) == 1 {
		go all.poll()
	}
}

func (all *viewers) watchSeparately(v *viewer) {
	v.watch(v.ctx, "", v.notify)
	all.mu.Lock()
	defer all.mu.Unlock()
	all.separate--
}

func (all *viewers) poll() {
	for polled := all.active(); len(polled) > 0; polled = all.active() {
		for _, v := range polled {
			if s, changed := v.readChange(v.ctx, v.last); changed {
				v.notifyOfChange(s, v.last, "", v.notify)
				v.last = s.version
			}
		}
		time.Sleep(max(maxPollInterval, time.Duration(len(polled))*pollIntervalPerViewer))
	}
}

// active drops the polled viewers whose context is canceled, and returns the others. Only poll calls
// it, so the result is safe to read without the mutex.
func (all *viewers) active() []*viewer {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.polled = slices.DeleteFunc(all.polled, func(v *viewer) bool { return v.ctx.Err() != nil })
	return all.polled
}
