package goroutine_test

import (
	"sync"
	"testing"

	"example.com/leaderelection/internal/goroutine"
)

// This test fails if a release of Go changes the first line of a stack trace.
func TestValueBelongsToOneCallOnOneGoroutine(t *testing.T) {
	var local, other goroutine.Local[int]
	expect := func(where string, got, want int) {
		if got != want {
			t.Errorf("%s, Get = %d, want %d", where, got, want)
		}
	}
	local.With(1, func() {
		var child sync.WaitGroup
		child.Go(func() {
			expect("on a new goroutine", local.Get(), 0)
			local.With(2, func() { expect("in that goroutine's call", local.Get(), 2) })
		})
		child.Wait()
		local.With(4, func() { expect("in a nested call", local.Get(), 1) })
		expect("in the call", local.Get(), 1)
		expect("for another Local", other.Get(), 0)
	})
	expect("after the call", local.Get(), 0)

	func() {
		defer func() { _ = recover() }()
		local.With(3, func() { panic("bug") })
	}()
	expect("after a panic", local.Get(), 0)
}
