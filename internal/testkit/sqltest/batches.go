package sqltest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/register"
)

// nextTerm increments an election's term, and returns the term that it has written. It retries after
// conflicts, and after the interruptions that a busy machine causes.
func nextTerm(ctx context.Context, r register.Register, key, holder string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for {
		entry, err := r.Load(ctx, key, register.Requester{ID: fmt.Sprintf("%p", r), For: time.Millisecond})
		change := register.Change{Version: entry.Version, Stamped: true, Leads: true, Vacant: true}
		change.Term = entry.Term + 1
		change.Holder = holder
		var swapped bool
		if err == nil {
			_, swapped, err = r.Swap(ctx, key, change)
		}
		if swapped || (err != nil && !errors.Is(err, sqlpool.ErrInterrupted)) {
			return change.Term, err
		}
	}
}

// Competition describes instances that write the same elections at once. Each instance combines its
// concurrent calls into batches, which share a statement. The batches of different instances have
// elections in common, in any order, and a batch can contain an election more than once.
type Competition struct {
	NewRegister func() register.Register
	Admin       *sql.DB
	KeyColumn   string
	Prefix      string // of the elections' names
	Padding     string // is stored in each record
}

// Run checks that only one swap of each version is reported as written, that each election gets its
// own record, and that the table leader_terms has the same term as each record.
func (c Competition) Run(t *testing.T) {
	t.Helper()
	const instances, elections, callersEach = 3, 40, 2
	var reported sync.Map
	var callers sync.WaitGroup
	for instance := range uint64(instances) {
		r := c.NewRegister()
		for _, i := range rand.New(rand.NewPCG(instance, 0)).Perm(elections * callersEach) {
			key := fmt.Sprint(c.Prefix, i%elections)
			callers.Go(func() {
				term, err := nextTerm(t.Context(), r, key, key+c.Padding)
				if err != nil {
					t.Errorf("election %q: %v", key, err)
				} else if _, isRepeated := reported.LoadOrStore(fmt.Sprint(key, " ", term), true); isRepeated {
					t.Errorf("election %q: two swaps reported that they wrote term %d", key, term)
				}
			})
		}
	}
	callers.Wait()

	r := c.NewRegister()
	for i := range elections {
		key := fmt.Sprint(c.Prefix, i)
		entry, err := r.Load(t.Context(), key, register.Requester{})
		if want := int64(instances * callersEach); err != nil || entry.Term < want || entry.Holder != key+c.Padding {
			t.Errorf("election %q: got term %d of %q, %v; want its own record with at least term %d", key, entry.Term, entry.Holder, err, want)
		}
		fenced := QueryInt(t, c.Admin, fmt.Sprintf("SELECT term FROM leader_terms WHERE %s = '%s'", c.KeyColumn, key))
		if int64(fenced) != entry.Term {
			t.Errorf("election %q: leader_terms has term %d, want %d", key, fenced, entry.Term)
		}
	}
}

// BadRowsAffectOnlyTheirElections writes the elections "0" to "59" at once, after calling damage.
// That function must make the elections whose names end in 0 or 1 fail, and lock rows of "12", "22",
// "13" and "23" until unlock is called.
func BadRowsAffectOnlyTheirElections(t *testing.T, r register.Register, damage func() (unlock func())) {
	const elections = 60
	var free, locked sync.WaitGroup
	for i := range elections {
		free.Go(func() {
			if _, err := nextTerm(t.Context(), r, fmt.Sprint(i), "a"); err != nil {
				t.Errorf("creating election %d: %v", i, err)
			}
		})
	}
	free.Wait()

	unlock := damage()
	var isUnlocked atomic.Bool
	for i := range elections {
		switch i {
		case 12, 22, 13, 23:
			locked.Go(func() {
				_, err := nextTerm(t.Context(), r, fmt.Sprint(i), "a")
				// Retry while the rows are locked, because MySQL fails a call after its lock
				// timeout.
				for err != nil && !isUnlocked.Load() {
					_, err = nextTerm(t.Context(), r, fmt.Sprint(i), "a")
				}
				if !isUnlocked.Load() {
					t.Errorf("election %d was written while it was locked", i)
				}
				if _, err := nextTerm(t.Context(), r, fmt.Sprint(i), "a"); err != nil {
					t.Errorf("election %d: got %v after the lock, want nil", i, err)
				}
			})
		default:
			free.Go(func() {
				_, err := nextTerm(t.Context(), r, fmt.Sprint(i), "a")
				if isBad := i%10 < 2; (err != nil) != isBad {
					t.Errorf("election %d: got %v, want an error: %v", i, err, isBad)
				}
			})
		}
	}
	free.Wait()
	isUnlocked.Store(true)
	unlock()
	locked.Wait()
}
