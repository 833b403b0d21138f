//go:build unix

package run

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/cmd/leader/internal/guardian"
)

func TestOnlyAStartThatRanNothingIsRetried(t *testing.T) {
	for name, test := range map[string]struct {
		end  ending
		err  error
		want bool
	}{
		"no process":    {err: cannotExecute(syscall.EAGAIN), want: true},
		"no memory":     {err: cannotExecute(syscall.ENOMEM), want: true},
		"no permission": {err: cannotExecute(syscall.EACCES)},
		"the command may have started": {
			end: ending{kind: startFailed, startErr: guardian.ErrGone},
			err: syscall.EAGAIN, // from replacing the guardian
		},
	} {
		flags := &runOptions{job: jobOptions{per: time.Hour}}
		if got := new(shortage).allowsRetry(test.end, test.err, flags); got != test.want {
			t.Errorf("%s: retried = %v, want %v", name, got, test.want)
		}
	}
}

func TestEachShortageIsRetriedForAsLongAsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flags := &runOptions{wait: time.Minute}
		var s shortage
		expect := func(when string, want bool) {
			t.Helper()
			if got := s.allowsRetry(ending{}, syscall.EAGAIN, flags); got != want {
				t.Errorf("%s: retried = %v, want %v", when, got, want)
			}
		}
		expect("at first", true)
		time.Sleep(time.Minute - time.Second)
		expect("just before --wait has passed", true)
		time.Sleep(time.Second)
		expect("after --wait", false)
		s.allowsRetry(ending{kind: stopped}, nil, flags)
		expect("after the command has run", true)
	})
}
