package dashboard

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"
)

func TestPauseAfterScan(t *testing.T) {
	rejected := errors.New("LOADING")
	for _, test := range []struct {
		took, want time.Duration
		err        error
	}{
		{took: time.Millisecond, want: 10 * time.Second},
		{took: 3 * time.Second, want: time.Minute},
		{took: time.Millisecond, err: rejected, want: time.Second},
		{took: 3 * time.Second, err: rejected, want: time.Minute},
		{took: 3 * time.Second, err: &net.OpError{Op: "dial", Err: errors.New("no route to host")}, want: time.Second},
		{took: 5 * time.Second, err: errors.New("rpc error: " + context.DeadlineExceeded.Error()), want: time.Second},
	} {
		if got := pauseAfterScan(test.took, test.err); got != test.want {
			t.Errorf("after a scan of %v with error %v: got a pause of %v, want %v", test.took, test.err, got, test.want)
		}
	}
}
