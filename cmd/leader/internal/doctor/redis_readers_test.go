package doctor

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	eventually "example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

// readerOptions let a reader sync at once, and stay connected without reports.
var readerOptions = []redistest.Option{
	redistest.WithConfig("repl-diskless-sync", "no"),
	redistest.WithConfig("repl-timeout", "3600"),
}

// startReader copies the primary's data without naming a port, as backup and migration tools do.
func startReader(t *testing.T, primary *redistest.Server) net.Conn {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", primary.Addr())
	must.Succeed(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	_, err = fmt.Fprint(conn, "PSYNC ? -1\r\n")
	must.Succeed(t, err)
	go func() { _, _ = io.Copy(io.Discard, conn) }()
	admin := primary.Client(t)
	eventually.That(t, "the reader", func() bool {
		return strings.Contains(admin.Info(t.Context(), "replication").Val(), ",port=0,state=online")
	})
	return conn
}

func TestAReaderIsNoReplica(t *testing.T) {
	t.Parallel()
	primary := redistest.Start(t, readerOptions...)
	startReader(t, primary)
	expect(t, runCheckOn(t, primary, (*redisTarget).checkReplication), OK, "there are no replicas")

	// Redis itself counts the reader.
	primary.Configure("min-replicas-max-lag", "3600")
	primary.Configure("min-replicas-to-write", "1")
	must.Succeed(t, primary.Client(t).Set(t.Context(), "key", "value", 0).Err())
	expect(t, runCheckOn(t, primary, (*redisTarget).checkReplication), OK, "there are no replicas")

	redistest.Start(t).Follow(primary)
	r := examineWithAcks(t, Options{Client: primary.Client(t)}, 0, "replica(s) are connected")
	expect(t, r, OK, "1 replica(s) are connected")
}

func TestAcksOfAReaderAreReported(t *testing.T) {
	t.Parallel()
	primary := redistest.Start(t, readerOptions...)
	reader := startReader(t, primary)
	p := Options{Client: primary.Client(t), Config: config(), ReplicaAcks: 1}
	examineWith(t, p, ignoreProgress).expect("replication", Warn, "cannot lead")

	var found findings
	eventually.That(t, "the doctor to report the reader's acknowledgments", func() bool {
		_, err := fmt.Fprint(reader, "REPLCONF ACK 1000000\r\n")
		must.Succeed(t, err)
		found = examineWith(t, p, ignoreProgress)
		return !strings.Contains(found.of["replication"].Found, "cannot lead")
	})
	found.expect("replication", Warn, "0 replica(s) are connected", "1 tool(s)", "two leaders")
}
