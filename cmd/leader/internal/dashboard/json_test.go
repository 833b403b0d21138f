package dashboard

import (
	"testing"

	"example.com/leaderelection/internal/proof/jsontest"
)

func TestJSONFields(t *testing.T) {
	t.Parallel()
	jsontest.Golden(t, map[string]any{"row": row{}, "now": now{}, "steer": order{}, "page-status": pageStatus{}})
}
