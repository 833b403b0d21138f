//go:build linux || darwin || windows

package cli

import (
	"errors"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/demo"
	"example.com/leaderelection/cmd/leader/internal/exit"
)

func TestDemoHasAStatusForTwoLeaders(t *testing.T) {
	for err, want := range map[error]int{
		nil:                     0,
		errors.New("no leader"): exit.Failed,
		demo.ErrPromiseBroken:   statusTwoLeaders,
	} {
		if got := exit.StatusOf(demoResult(err)); got != want {
			t.Errorf("%v: status %d, want %d", err, got, want)
		}
	}
}
