package mysqlstore

import (
	"context"
	"sync"
	"time"

	"example.com/leaderelection/register"
)

// watches are those who want to hear of changes. MySQL tells nobody. So while there are any, one statement looks
// again and again which elections have changed lately.
type watches struct {
	mu   sync.Mutex
	all  map[*watch]bool
	stop context.CancelFunc // looking
}

// watch is one call of Watch.
type watch struct {
	key   string
	saw   func(register.Entry)
	begun bool  // it was told that it may have missed something, and nothing since
	told  int64 // of which change
}

const (
	pause      = 200 * time.Millisecond // between two looks
	lately     = 10 * time.Second       // for so long, a change is found: its commit may take some time
	presentFor = 10 * time.Second       // for so long, a candidate counts as present that watches and has not asked
)

// Watch is as register.Watcher says.
func (t *tables) Watch(ctx context.Context, key, id string, saw func(register.Entry)) {
	go func() {
		if id != "" {
			t.attends(ctx, key, id)
			defer t.leaves(ctx, key, id)
		}
		w := &watch{key: key, saw: saw}
		t.add(w, t.look)
		defer t.remove(w)
		<-ctx.Done()
	}()
}

// attends has Hears find the candidate.
func (t *tables) attends(ctx context.Context, key, id string) {
	_ = t.turns.Do(ctx, false, func(ctx context.Context) error {
		if t.isPrimary(ctx) {
			t.attend(ctx, key, register.Asker{ID: id, For: presentFor})
		}
		return ctx.Err()
	})
}

// leaves ends that. If it fails, others wait for the candidate in vain, for a moment.
func (t *tables) leaves(ctx context.Context, key, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	_ = t.turns.Do(ctx, false, func(ctx context.Context) error {
		t.leave(ctx, key, id)
		return ctx.Err()
	})
}

func (l *watches) add(w *watch, look func(context.Context)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.all) == 0 {
		l.all = map[*watch]bool{}
		var ctx context.Context
		ctx, l.stop = context.WithCancel(context.Background())
		go look(ctx)
	}
	l.all[w] = true
}

func (l *watches) remove(w *watch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if delete(l.all, w); len(l.all) == 0 {
		l.stop()
	}
}

// look tells of changes until ctx ends.
func (t *tables) look(ctx context.Context) {
	for last := time.Now(); ctx.Err() == nil; {
		began := time.Now()
		changed, err := t.changed(ctx)
		if err == nil {
			t.tell(ctx, changed, began.Sub(last) > lately/2)
			last = began
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// changed returns which elections have changed lately, and when.
func (t *tables) changed(ctx context.Context) (map[string]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, lately/2)
	defer cancel()
	found := map[string]int64{}
	var key string
	var told int64
	return found, t.turns.Do(ctx, false, func(ctx context.Context) error {
		return t.rows(ctx, news, []any{lately.Microseconds()}, []any{&key, &told}, func() { found[key] = told })
	})
}

// tell has those told whom a change concerns. Where some were missed, perhaps, all are.
func (t *tables) tell(ctx context.Context, changed map[string]int64, missed bool) {
	concerned := map[string][]func(register.Entry){}
	t.mu.Lock()
	defer t.mu.Unlock()
	for w := range t.all {
		told, found := changed[w.key]
		switch {
		case missed || !w.begun:
			w.saw(register.Entry{})
		case found && told != w.told: // earlier, too: the clock may have been set back
			concerned[w.key] = append(concerned[w.key], w.saw)
		}
		if w.begun = true; found {
			w.told = told
		}
	}
	for key, saw := range concerned {
		go func() {
			if entry, err := t.Load(ctx, key, register.Asker{}); err == nil { // else the next bid or renewal finds it
				for _, saw := range saw {
					saw(entry)
				}
			}
		}()
	}
}

// Hears is as register.Watcher says.
func (t *tables) Hears(ctx context.Context, key, id string) (heard bool, err error) {
	err = t.turns.Do(ctx, false, func(ctx context.Context) error { return t.row(ctx, hears, []any{key, id}, &heard) })
	return heard, explain(err)
}
