package watchdog

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/internal/machine"
)

// pausing is a machine whose next timer is delayed by a process pause.
type pausing struct {
	machine.Real
	pause atomic.Int64
}

func (p *pausing) NewTimer(d time.Duration) (<-chan time.Time, func() bool) {
	return p.Real.NewTimer(d + time.Duration(p.pause.Swap(0)))
}

func TestTimeUntilWorkIsReportedStuck(t *testing.T) {
	for _, test := range []struct{ timeout, pause, want time.Duration }{
		{timeout: -time.Second, want: 0},
		{timeout: 1, want: time.Millisecond},
		{timeout: time.Second, want: 1100 * time.Millisecond},
		{timeout: time.Hour, want: time.Hour + time.Second},
		{timeout: time.Minute, pause: time.Hour, want: time.Hour + time.Minute + time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			process, stuck, began := new(pausing), make(chan time.Time, 2), time.Now()
			process.pause.Store(int64(test.pause))
			term, end := context.WithCancel(t.Context())
			defer end()
			Feed(New(term, process, func(time.Duration) { stuck <- time.Now() }).Attach(term), test.timeout)
			time.Sleep(2 * test.want)
			synctest.Wait()
			if len(stuck) != 1 {
				t.Fatalf("%+v: reported stuck %d times, want once", test, len(stuck))
			}
			if after := (<-stuck).Sub(began); after != test.want {
				t.Errorf("%+v: reported stuck after %v", test, after)
			}
		})
	}
}
