package dashboard

import (
	"testing"

	"example.com/leaderelection/internal/testkit/jsontest"
)

func TestJSONFields(t *testing.T) {
	t.Parallel()
	jsontest.Golden(t, map[string]any{"row": row{}, "now": nowEvent{}, "steer": adminRequest{}, "page-status": pageStatus{}})
}
