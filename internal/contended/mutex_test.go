package contended

import (
	"runtime"
	"sync"
	"testing"
)

func TestMutexExcludesWaitersOfAllQueues(t *testing.T) {
	const goroutines = 2000
	var (
		mu    Mutex
		all   sync.WaitGroup
		count int
	)
	for range goroutines {
		all.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			before := count
			runtime.Gosched()
			count = before + 1
		})
	}
	all.Wait()
	if count != goroutines {
		t.Errorf("got %d increments, want %d", count, goroutines)
	}
}
