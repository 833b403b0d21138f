package hedge

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

func TestStoreIsNotBlamedIfTheCallerCancelsTheWaitForASlot(t *testing.T) {
	for cancelAfter, want := range map[time.Duration]error{time.Second: context.Canceled, time.Hour: contract.ErrStoreStalled} {
		synctest.Test(t, func(t *testing.T) {
			slots := make(Slots, 1)
			slots <- struct{}{}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			defer time.AfterFunc(cancelAfter, cancel).Stop()
			_, err := Once(ctx, slots, NewRequest(ctx, func() {}, nil))
			must.Be(t, err, want)
		})
	}
}
