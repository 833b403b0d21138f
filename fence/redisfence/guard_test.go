package redisfence_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/fence/redisfence"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

func TestMain(m *testing.M) { redistest.Main(m, 4) }

const (
	fenceKey = "{report}:fence"
	key      = "{report}:latest"
)

// fixture holds a guard, and a client for inspecting what the guard wrote.
type fixture struct {
	*testing.T
	client *redis.Client
	guard  *redisfence.Guard
}

// start returns a fixture with a dedicated Redis.
func start(t *testing.T, opts ...redistest.Option) fixture {
	t.Helper()
	server := redistest.Start(t, opts...)
	options := server.Options()
	options.ReadTimeout = time.Minute // the client would resend a script after this timeout
	client := redis.NewClient(options)
	t.Cleanup(func() { _ = client.Close() })
	return fixture{t, client, redisfence.New(client, fenceKey)}
}

// in returns a context that carries a term, like the one that Lead passes to the work function.
func (f fixture) in(term int64) context.Context {
	return leaderelection.ContextWithTerm(f.Context(), term)
}

func (f fixture) expect(key, want string) {
	f.Helper()
	if got, err := f.client.Get(f.Context(), key).Result(); got != want || err != nil && !errors.Is(err, redis.Nil) {
		f.Errorf("GET %s = %q, %v; want %q", key, got, err, want)
	}
}

func (f fixture) mustRefuse(err error, term, highest int64) {
	f.Helper()
	stale := (*fence.StaleError)(nil)
	if !errors.As(err, &stale) || *stale != (fence.StaleError{Resource: fenceKey, Term: term, Highest: highest}) {
		f.Errorf("got %v, want a StaleError for term %d with highest term %d", err, term, highest)
	}
}

func mustContain(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one that contains %q", err, text)
	}
}

// Terms based on the server's clock stay below 2^53 for now, but a term can be any int64, and Lua
// numbers cannot distinguish all of those.
func TestSetAcceptsOnlyTheHighestTerm(test *testing.T) {
	t := start(test)
	last := int64(8)
	must.Succeed(t, t.guard.Check(t.in(last)))
	for _, term := range []int64{9, 10, 99, 100, 1 << 53, 1<<53 + 1, 1<<53 + 2, 999999999999999999, 1000000000000000000, 1<<63 - 2, 1<<63 - 1} {
		t.mustRefuse(t.guard.Set(t.in(last-1), "{report}:another", "late", 0), last-1, last)
		must.Succeed(t, t.guard.Set(t.in(term), key, term, 0))
		t.mustRefuse(t.guard.Set(t.in(last), "{report}:another", "late", 0), last, term)
		last = term
	}
	must.Succeed(t, t.guard.Set(t.in(last), key, "again", 0))
	t.expect(key, "again")
	t.expect("{report}:another", "")
	t.expect(fenceKey, strconv.FormatInt(last, 10))
}

func TestWithoutATermNothingIsWritten(test *testing.T) {
	t := start(test)
	for _, ctx := range []context.Context{t.Context(), t.in(0), t.in(-5)} {
		must.Be(t, t.guard.Set(ctx, key, "x", 0), fence.ErrNoTerm)
	}
	t.expect(key, "")
	t.expect(fenceKey, "")
}

func TestSetAndExpiry(test *testing.T) {
	t := start(test)
	left := func() time.Duration { return t.client.PTTL(t.Context(), key).Val() }

	// The last is rounded up to whole milliseconds.
	for _, ttl := range []time.Duration{time.Hour, redis.KeepTTL, time.Hour + 1} {
		must.Succeed(t, t.guard.Set(t.in(7), key, int64(ttl), ttl))
		if got := left(); got <= 0 || got > time.Hour+time.Millisecond {
			t.Errorf("with a TTL of %d, PTTL = %v, want an hour", ttl, got)
		}
	}
	must.Succeed(t, t.guard.Set(t.in(7), key, []byte("4"), 0))
	if ttl := left(); ttl != -1 {
		t.Errorf("PTTL = %v, want no expiry", ttl)
	}
	if err := t.guard.Set(t.in(7), key, 5, -time.Second); err == nil {
		t.Error("Set with a negative TTL succeeded, want an error")
	}
	t.expect(key, "4")
	if ttl := t.client.PTTL(t.Context(), fenceKey).Val(); ttl != -1 {
		t.Errorf("PTTL of the fence = %v, want no expiry", ttl)
	}
}

func TestInvalidFenceKeyRejectsAllWrites(test *testing.T) {
	t := start(test)
	for _, garbage := range []string{"", "x", "-1", "007", "0x9", "1e9", " 9", "9\n", "1.5", "9223372036854775808", "99999999999999999999"} {
		must.Succeed(t, t.client.Set(t.Context(), fenceKey, garbage, 0).Err())
		err := t.guard.Set(t.in(1<<62), key, "x", 0)
		if err == nil || errors.Is(err, fence.ErrStale) || !strings.Contains(err.Error(), fenceKey) {
			t.Errorf("fence value %q: Set = %v, want an error that names the fence", garbage, err)
		}
		t.expect(fenceKey, garbage)
	}
	must.Succeed(t, t.client.Del(t.Context(), fenceKey).Err())
	must.Succeed(t, t.client.HSet(t.Context(), fenceKey, "a", "b").Err())
	mustContain(t, t.guard.Set(t.in(9), key, "x", 0), "WRONGTYPE")
	t.expect(key, "")
}

// The error must not blame the fence key, or users would delete a valid fence.
func TestMissingPermissionIsNotABadFence(test *testing.T) {
	t := start(test)
	must.Succeed(t, t.client.Do(t.Context(), "ACL", "SETUSER", "default", "-get").Err())
	err := t.guard.Set(t.in(7), key, "x", 0)
	if err == nil || strings.Contains(err.Error(), "cannot be used as a fence") || !strings.Contains(err.Error(), "can't run this command") {
		t.Errorf("Set = %v, want Redis's permission error", err)
	}
}

func TestInvalidGuardsReturnErrors(t *testing.T) {
	client := redis.NewClient(&redis.Options{})
	defer func() { _ = client.Close() }()
	ring := redis.NewRing(&redis.RingOptions{})
	defer func() { _ = ring.Close() }()
	ctx := leaderelection.ContextWithTerm(t.Context(), 7)
	for want, guard := range map[string]*redisfence.Guard{
		"needs a client":                        redisfence.New(nil, fenceKey),
		"nil *redis.Client":                     redisfence.New((*redis.Client)(nil), fenceKey),
		"nil *redis.ClusterClient":              redisfence.New((*redis.ClusterClient)(nil), fenceKey),
		"redis.Ring":                            redisfence.New(ring, fenceKey),
		"the fence key is empty":                redisfence.New(client, ""),
		`"{report}:latest", which is the fence`: redisfence.New(client, key),
	} {
		mustContain(t, guard.Set(ctx, key, "x", 0), want)
	}
}
