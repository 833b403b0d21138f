package leaderelectiontest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/leaderelectiontest"
)

func TestWorkThatStopsReportingProgressIsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := leaderelectiontest.New().Once(t.Context(), time.Hour, func(ctx context.Context) error {
			leaderelection.Progress(ctx, time.Minute)
			<-ctx.Done()
			return nil
		})
		must.Be(t, err, leaderelection.ErrStuck)
	})
}
