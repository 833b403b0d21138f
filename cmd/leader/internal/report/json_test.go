package report

import (
	"testing"

	"example.com/leaderelection/internal/testkit/jsontest"
)

func TestJSONFields(t *testing.T) {
	t.Parallel()
	jsontest.Golden(t, map[string]any{
		"status": Status{}, "list": List{}, "history": History{}, "step-down": Handover{},
		"end-quarantine": QuarantineResult{}, "forget": ForgottenList{}, "watch-unknown": unknownStatus{},
	})
}
