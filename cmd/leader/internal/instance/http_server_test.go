package instance

import (
	"log/slog"
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/logs"
)

func TestServerUsesTheLoggerAndTimesOutIdleClients(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	server := NewServer(nil, logs.New(&out, logs.JSON, slog.LevelInfo))
	server.ErrorLog.Print("http: Accept error: too many open files")
	if !strings.HasPrefix(out.String(), "{") || !strings.Contains(out.String(), `"level":"WARN"`) {
		t.Errorf("got %q, want a JSON warning", out.String())
	}
	if server.IdleTimeout <= 0 || server.ReadHeaderTimeout <= 0 {
		t.Error("the server has no idle timeout or no header timeout, want both")
	}
}
