package doctor

import (
	"context"
	"reflect"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyATransactionThatHoldsALockThroughoutBlocksAnElection(t *testing.T) {
	stuck := lockHolder{process: 7, transaction: "stuck"}
	commit := func(n int) lockHolder { return lockHolder{process: 1, transaction: strconv.Itoa(n)} }
	for name, test := range map[string]struct {
		holders  func(sample int) []lockHolder
		timesOut bool
		blocked  bool
		holder   *lockHolder
	}{
		"a stuck transaction among commits": {func(n int) []lockHolder { return []lockHolder{commit(n), stuck} }, true, true, &stuck},
		"only the commits of a busy leader": {func(n int) []lockHolder { return []lockHolder{commit(n)} }, true, false, nil},
		"a holder that is not visible":      {func(int) []lockHolder { return nil }, true, true, nil},
		"a holder that ends in time":        {func(int) []lockHolder { return []lockHolder{stuck} }, false, false, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			sample := 0
			blocked, holder := lockProbe{
				wait:    func(context.Context) bool { time.Sleep(lockWaitSeconds * time.Second); return test.timesOut },
				holders: func(context.Context) []lockHolder { sample++; return test.holders(sample) },
			}.run(t.Context())
			if blocked != test.blocked || !reflect.DeepEqual(holder, test.holder) {
				t.Errorf("%s: got %v and %v, want %v and %v", name, blocked, holder, test.blocked, test.holder)
			}
		})
	}
}
