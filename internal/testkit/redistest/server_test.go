package redistest_test

import (
	"net"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

func TestMain(m *testing.M) { redistest.Main(m, 4) }

func TestRestartKeepsOrLosesData(t *testing.T) {
	server := redistest.Start(t, redistest.WithAOF())
	client := server.Client(t)
	set := func(value string) {
		t.Helper()
		must.Succeed(t, client.Set(t.Context(), "key", value, 0).Err())
	}
	set("old")
	server.SaveSnapshot()
	set("new")
	for _, restart := range []struct {
		how    string
		server func()
		want   string
	}{
		{"with its data", server.RestartKeepingData, "new"},
		{"from a snapshot", server.RestartFromSnapshot, "old"},
		{"without data", server.RestartEmpty, ""},
	} {
		restart.server()
		if got := client.Get(t.Context(), "key").Val(); got != restart.want {
			t.Errorf("after a restart %s the key is %q, want %q", restart.how, got, restart.want)
		}
	}
	server.Kill()
	if conn, err := net.Dial("tcp", server.Addr()); err == nil {
		_ = conn.Close()
		t.Error("Dial succeeded after Kill, want an error")
	}
}
