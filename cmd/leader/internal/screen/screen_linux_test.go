package screen

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

func TestScreenIsRedrawn(t *testing.T) {
	changed := make(chan struct{}, 1)
	for name, test := range map[string]struct {
		interval time.Duration
		cause    func()
	}{
		"after a change":     {interval: time.Hour, cause: func() { changed <- struct{}{} }},
		"after a resize":     {interval: time.Hour, cause: func() { _ = syscall.Kill(os.Getpid(), syscall.SIGWINCH) }},
		"after the interval": {interval: time.Millisecond, cause: func() {}},
	} {
		t.Run(name, func(t *testing.T) {
			terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
			if err != nil {
				t.Skipf("pseudo-terminals are not available: %v", err)
			}
			defer terminal.Close()
			redrawn := make(chan struct{})
			draws := 0
			lines := func(int, int) []string {
				draws++
				switch draws {
				case 1:
					test.cause()
				case 2:
					close(redrawn)
				}
				return nil
			}

			err = Show(t.Context(), terminal, View{Lines: lines, Interval: test.interval, Changed: changed}, func(context.Context) error {
				select {
				case <-redrawn:
					return nil
				case <-time.After(30 * time.Second):
					return errors.New("got no redraw within 30s")
				}
			})
			must.Succeed(t, err)
		})
	}
}
