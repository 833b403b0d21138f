package redisfacts

import (
	"bufio"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

func TestMain(m *testing.M) { redistest.Main(m, 12) }

// maxRuns limits the runs of a test that a stall of the machine can spoil.
const maxRuns = 5

// pollInterval is longer than that of package await, because most waits here take seconds.
const pollInterval = 50 * time.Millisecond

// eventually is like [await.That], but uses less CPU time.
func eventually(t *testing.T, what string, happens func() bool) {
	t.Helper()
	await.That(t, what, func() bool {
		if happens() {
			return true
		}
		time.Sleep(pollInterval)
		return false
	})
}

// server is a Redis server with a client. Its methods fail the test on any error.
type server struct {
	*redistest.Server
	t      *testing.T
	client *redis.Client
}

// start starts a server that syncs its replicas without delay, and drops no silent replica unless
// the test shortens repl-timeout.
func start(t *testing.T) *server {
	t.Helper()
	return connect(t, redistest.Start(t,
		redistest.WithConfig("enable-debug-command", "local"),
		redistest.WithConfig("repl-diskless-sync-delay", "0"),
		redistest.WithConfig("repl-timeout", "3600"),
	))
}

func connect(t *testing.T, s *redistest.Server) *server {
	options := s.Options()
	options.ReadTimeout = await.Timeout
	client := redis.NewClient(options)
	t.Cleanup(func() { _ = client.Close() })
	return &server{Server: s, t: t, client: client}
}

// startPair starts a primary and a replica that has acknowledged a write.
func startPair(t *testing.T) (primary, replica *server) {
	t.Helper()
	primary = start(t)
	replica = start(t)
	replica.Follow(primary.Server)
	primary.awaitAcknowledgment()
	return primary, replica
}

func (s *server) do(args ...any) any {
	s.t.Helper()
	reply, err := s.client.Do(s.t.Context(), args...).Result()
	if err != nil {
		s.t.Fatalf("%v at %s: %v", args, s.Addr(), err)
	}
	return reply
}

// info returns a field of INFO, or "" if there is no such field.
func (s *server) info(field string) string {
	s.t.Helper()
	_, rest, _ := strings.Cut(fmt.Sprint(s.do("INFO")), "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value
}

// report is a replica's line in the INFO of its primary.
type report struct {
	state             string
	port, offset, lag int
}

// firstReplica returns the report of the first replica, or the zero value if there is no replica.
func (s *server) firstReplica() report {
	s.t.Helper()
	var r report
	numbers := map[string]*int{"port": &r.port, "offset": &r.offset, "lag": &r.lag}
	for field := range strings.SplitSeq(s.info("slave0"), ",") {
		name, value, _ := strings.Cut(field, "=")
		if name == "state" {
			r.state = value
		}
		if number := numbers[name]; number != nil {
			*number = wholeNumber(s.t, value)
		}
	}
	return r
}

// awaitAcknowledgment writes a key, and returns just after the first replica has acknowledged it.
func (s *server) awaitAcknowledgment() {
	s.t.Helper()
	s.do("SET", "key", "value")
	offset := wholeNumber(s.t, s.info("master_repl_offset"))
	eventually(s.t, "an acknowledgment", func() bool { return s.firstReplica().offset >= offset })
}

// awaitLag waits until the first replica shows a lag of at least the given number of seconds, and
// returns its report. It fails the test if the replica is not online in the meantime.
func (s *server) awaitLag(seconds int) report {
	s.t.Helper()
	var r report
	eventually(s.t, "the lag to grow", func() bool {
		r = s.firstReplica()
		if r.state != "online" {
			s.t.Fatalf("got the report %+v, want a replica that stays online", r)
		}
		return r.lag >= seconds
	})
	return r
}

func wholeNumber(t *testing.T, text string) int {
	t.Helper()
	number, err := strconv.Atoi(text)
	must.Succeed(t, err)
	return number
}

// connection is a single connection on which the test decides when to read a response.
type connection struct {
	t         *testing.T
	conn      net.Conn
	responses *bufio.Reader
}

// dial returns a connection that the server has accepted.
func dial(t *testing.T, addr string) *connection {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	must.Succeed(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	c := &connection{t: t, conn: conn, responses: bufio.NewReader(conn)}
	c.send("PING")
	c.receive()
	return c
}

// send sends inline commands in one write.
func (c *connection) send(commands ...string) {
	c.t.Helper()
	_, err := c.conn.Write([]byte(strings.Join(commands, "\r\n") + "\r\n"))
	must.Succeed(c.t, err)
}

// receive returns the next status response, and fails the test on any other response.
func (c *connection) receive() string {
	c.t.Helper()
	must.Succeed(c.t, c.conn.SetReadDeadline(time.Now().Add(await.Timeout)))
	line, err := c.responses.ReadString('\n')
	must.Succeed(c.t, err)
	status, ok := strings.CutPrefix(strings.TrimSpace(line), "+")
	if !ok {
		c.t.Fatalf("got the response %q, want a status", line)
	}
	return status
}
