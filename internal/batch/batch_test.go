package batch_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/internal/batch"
)

type (
	span      struct{}
	spanKey   struct{}
	tenantKey struct{}
)

func (span) IsRecording() bool { return true }

func TestSharedRoundTripHasTheValuesButNotTheSpanOfACaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sizes []int
		b := batch.Batcher[int]{Slots: make(chan struct{}, 1), MaxBatch: 10, MaxWait: time.Minute}
		b.Exchange = func(ctx context.Context, calls []*int) {
			sizes = append(sizes, len(calls))
			isTraced := ctx.Value(spanKey{}) != nil
			if tenant := ctx.Value(tenantKey{}); tenant != "shop" || isTraced != (len(calls) == 1) {
				t.Errorf("%d calls got the tenant %v and a span = %t; want shop, and a span only for one call", len(calls), tenant, isTraced)
			}
			time.Sleep(time.Second)
		}
		ctx := context.WithValue(context.WithValue(t.Context(), spanKey{}, span{}), tenantKey{}, "shop")
		var callers sync.WaitGroup
		for i := range 3 {
			callers.Go(func() { _, _ = b.Do(ctx, i) })
		}
		callers.Wait()
		if want := []int{1, 2}; !slices.Equal(sizes, want) {
			t.Errorf("got round trips of %v calls, want %v", sizes, want)
		}
	})
}
