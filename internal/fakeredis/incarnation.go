package fakeredis

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
)

// incarnation is one run of the server process, from its start until it stops or restarts. Each
// incarnation has a unique replication ID.
type incarnation struct {
	server  *Server
	mini    *miniredis.Miniredis
	replID  string // 40 hex digits
	started time.Time

	mu    sync.Mutex
	wipes map[string]int // number of calls of each command that discards data
}

// newIncarnation starts an empty miniredis instance, which holds the server's state until the next
// restart. Clients cannot reach it yet.
func (s *Server) newIncarnation() *incarnation {
	mini := miniredis.NewMiniRedis()
	mini.ClockTTL(true)
	// The first Dial initializes a miniredis that has no listener.
	conn, err := mini.Dial()
	if err != nil {
		panic("fakeredis: " + err.Error()) // cannot happen
	}
	_ = conn.Close()
	mini.Ctx, mini.CtxCancel = context.WithCancel(context.Background())
	l := &incarnation{server: s, mini: mini, replID: fmt.Sprintf("%040x", rand.Uint64()), started: s.now(), wipes: map[string]int{}}
	mini.Server().SetPreHook(l.intercept)
	return l
}

// stop closes all connections and waits for running commands to finish.
//
// It does not call Miniredis.Close, which removes the command table while scripts may be about to
// run, and those scripts would then crash the process.
func (i *incarnation) stop() {
	i.mini.CtxCancel()
	i.mini.Del("") // wakes blocked commands, including any that just missed the cancellation
	i.mini.Server().Close()
}

// intercept is called before every command, including those that a script issues. It reports
// whether it has replied to the command, in which case miniredis does not execute it.
func (i *incarnation) intercept(peer *server.Peer, command string, _ ...string) bool {
	if i.server.behind.Load() != 0 && !isFromScript(peer) {
		i.mini.SetTime(i.server.now())
	}
	switch message, _ := i.server.message.Load().(string); {
	case message != "" && !peer.Closed() && !isFromScript(peer):
		// The error that SetError injects applies only to commands that a connected client has
		// sent. It does not apply to a script's commands, because in Redis a script that has
		// started runs to completion.
		peer.WriteError(message)
	case command == "FLUSHALL", command == "FLUSHDB", command == "SWAPDB":
		i.mu.Lock()
		defer i.mu.Unlock()
		i.wipes[command]++
		return false
	case command != "INFO":
		return false
	case i.server.refuseInfo.Load():
		peer.WriteError("NOPERM this user has no permissions to run the 'info' command")
	case i.server.maskInfo.Load():
		peer.WriteBulk(version)
	default:
		peer.WriteBulk(i.info())
	}
	return true
}

const version = "# Server\r\nredis_version:7.0.15\r\nredis_mode:standalone\r\n"

// info returns the reply to INFO. It contains all sections, regardless of which one was requested.
func (i *incarnation) info() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	var text strings.Builder
	// Redis subtracts two clock readings that are in whole seconds, so the uptime can reach 1 after
	// only a millisecond.
	fmt.Fprintf(&text, version+"uptime_in_seconds:%d\r\n", i.server.now().Unix()-i.started.Unix())
	fmt.Fprintf(&text, "# Replication\r\nrole:master\r\nconnected_slaves:0\r\nmaster_replid:%s\r\nmaster_replid2:%040d\r\n", i.replID, 0)
	text.WriteString("# Commandstats\r\ncmdstat_info:calls=1\r\n")
	for command, times := range i.wipes {
		fmt.Fprintf(&text, "cmdstat_%s:calls=%d\r\n", strings.ToLower(command), times)
	}
	return text.String()
}

// isFromScript reports whether the peer's current command was issued by a Lua script rather than
// directly by a client. If so, miniredis already holds its lock, so the caller must not call
// miniredis methods that take the lock.
func isFromScript(peer *server.Peer) bool {
	ctx := reflect.Indirect(reflect.ValueOf(peer.Ctx))
	return ctx.IsValid() && ctx.FieldByName("nested").Bool()
}
