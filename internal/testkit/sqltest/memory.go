package sqltest

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"
	"weak"
)

// FreesName checks that a name that is passed to use can be garbage collected two minutes later, in
// fake time. It checks twice, because a cache must keep expiring its entries after it was empty.
func FreesName(t *testing.T, use func(name string)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		for _, letter := range []string{"a", "b"} {
			name := strings.Repeat(letter, 100)
			memory := weak.Make(unsafe.StringData(name))
			use(name)
			time.Sleep(2 * time.Minute)
			runtime.GC()
			if memory.Value() != nil {
				t.Error("the name is still in memory after two minutes, want it freed")
			}
		}
		runtime.KeepAlive(use)
	})
}
