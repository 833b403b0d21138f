package redisfacts

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// snapshotKeys is the number of keys that a loading replica has received.
const snapshotKeys = 3000

// startLoadingReplica starts a primary, and a replica that connects through link and needs five
// minutes to load its first sync. Setting key-load-delay to 0 lets the replica finish.
func startLoadingReplica(t *testing.T) (primary, replica *server, link *servertest.Proxy) {
	t.Helper()
	primary = start(t)
	primary.do("CONFIG", "SET", "rdbcompression", "no")
	primary.do("DEBUG", "POPULATE", snapshotKeys, "key", 1024)
	link = servertest.NewProxy(t, primary.Addr())
	host, port, _ := net.SplitHostPort(link.Addr())

	replica = start(t)
	replica.do("CONFIG", "SET", "key-load-delay", (100 * time.Millisecond).Microseconds())
	// The replica serves requests after each key, instead of after every 2 MB.
	replica.do("CONFIG", "SET", "loading-process-events-interval-bytes", 1024)
	replica.do("REPLICAOF", host, port)
	eventually(t, "the replica to be online and loading", func() bool {
		return primary.firstReplica().state == "online" && replica.info("loading") == "1"
	})
	return primary, replica, link
}

// A loading replica sends empty lines, which reset its lag but acknowledge nothing.
func TestLoadingReplicaIsOnlineWithOffsetZero(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, replica, _ := startLoadingReplica(t)
	primary.do("SET", "key", "value")
	time.Sleep(3 * time.Second)

	eventually(t, "a low lag", func() bool { return primary.firstReplica().lag <= 1 })
	if got := primary.firstReplica(); got.state != "online" || got.port != replica.Port || got.offset != 0 {
		t.Errorf("got the report %+v, want an online replica with port %d and offset 0", got, replica.Port)
	}
}

func TestReplicaThatIsCutOffWhileLoadingCanBePromoted(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	faults := map[string]func(*servertest.Proxy){
		"reset":       (*servertest.Proxy).Cut,
		"packet loss": (*servertest.Proxy).BlackHole,
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			primary, replica, link := startLoadingReplica(t)
			fault(link)
			err := replica.client.Do(t.Context(), "REPLICAOF", "NO", "ONE").Err()
			if !redis.HasErrorPrefix(err, "LOADING") {
				t.Fatalf("got error %v for a promotion while loading, want LOADING", err)
			}

			replica.do("CONFIG", "SET", "key-load-delay", 0)
			eventually(t, "the replica to finish loading", func() bool { return replica.info("loading") == "0" })
			replica.Promote()
			if got := replica.do("DBSIZE"); got != int64(snapshotKeys) {
				t.Errorf("the promoted replica has %v keys, want %d", got, snapshotKeys)
			}
			replica.do("SET", "key", "value")
			if got := primary.firstReplica(); got.offset != 0 {
				t.Errorf("the old primary has the report %+v, want no acknowledged offset", got)
			}
		})
	}
}

// startReader connects a client that names a port and requests the replication stream with the
// given command, but never acknowledges anything.
func startReader(primary *server, port int, command string) {
	primary.t.Helper()
	reader := dial(primary.t, primary.Addr())
	reader.send(fmt.Sprint("REPLCONF listening-port ", port))
	reader.receive()
	reader.send(command)
	eventually(primary.t, "the reader to be online", func() bool { return primary.firstReplica().state == "online" })
}

func TestSyncReaderShowsOffsetZeroAndIsNeverDropped(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const port = 1234 // no server connects to this port, because the test has no sentinels
	primary := start(t)
	startReader(primary, port, "SYNC")
	primary.do("SET", "key", "value")
	primary.do("CONFIG", "SET", "repl-timeout", 1)

	if got := primary.awaitLag(5); got.port != port || got.offset != 0 {
		t.Errorf("got the report %+v, want port %d and offset 0", got, port)
	}
}

func TestPsyncReaderIsDroppedAtReplTimeout(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary := start(t)
	startReader(primary, 1234, "PSYNC ? -1")
	primary.do("CONFIG", "SET", "repl-timeout", 1)
	eventually(t, "the reader to be dropped", func() bool { return primary.info("connected_slaves") == "0" })
}
