// Package contended provides a mutex for state that thousands of elections share.
package contended

import (
	"math/rand/v2"
	"sync"
)

// A Mutex is like a [sync.Mutex], but spreads its waiters over many queues. The zero Mutex is
// unlocked.
//
// In a process that is short of CPU time, every election can end up waiting for a mutex whose holder
// was preempted. When the garbage collector of Go 1.26 shrinks a waiter's stack, it walks the rest
// of that waiter's queue, which takes quadratic time in total. With 10,000 elections, that alone
// keeps the process overloaded; see BenchmarkOverload in directory bench.
type Mutex struct {
	mu     sync.Mutex
	queues [256]sync.Mutex // only the first goroutine of each queue waits for mu
}

// Lock locks m.
func (m *Mutex) Lock() {
	if m.mu.TryLock() {
		return
	}
	queue := &m.queues[rand.N(len(m.queues))]
	queue.Lock()
	defer queue.Unlock()
	m.mu.Lock()
}

// Unlock unlocks m.
func (m *Mutex) Unlock() { m.mu.Unlock() }
