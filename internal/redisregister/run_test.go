package redisregister

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/register"
)

// breaker is a Server behind a circuit breaker, which lets a limited number of commands through.
type breaker struct {
	direct
	allowed int
	sent    []string
}

var errOpen = errors.New("the circuit breaker is open")

func (b *breaker) Eval(ctx context.Context, e Eval) (any, error) {
	if len(b.sent) == b.allowed {
		return nil, errOpen
	}
	b.sent = append(b.sent, map[bool]string{true: "EVALSHA", false: "EVAL"}[e.ByHash])
	return b.direct.Eval(ctx, e)
}

// loadThrough returns a function that loads an entry through a breaker and returns the error. The
// breaker allows as many commands as want has, and the test fails unless exactly those are sent.
func loadThrough(t *testing.T, client *redis.Client) func(want ...string) error {
	b := &breaker{direct: direct{client: client}}
	r := New(b)
	return func(want ...string) error {
		t.Helper()
		b.allowed, b.sent = len(want), nil
		_, err := r.Load(t.Context(), "jobs", register.Requester{})
		if !slices.Equal(b.sent, want) {
			t.Fatalf("sent %v with the result %v, want %v", b.sent, err, want)
		}
		return err
	}
}

func TestF19ScriptIsLoadedWithOneProbeAtATime(t *testing.T) {
	t.Parallel()
	load := loadThrough(t, redistest.Start(t).Client(t))
	must.Be(t, load("EVALSHA"), errOpen)
	must.Be(t, load(), errOpen)
	must.Be(t, load("EVAL"), nil)
	must.Be(t, load("EVALSHA"), nil)
}

func TestF19UserWithoutEvalRecoversOnceTheScriptIsLoaded(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	admin := server.Client(t)
	must.Succeed(t, admin.Do(t.Context(), "ACL", "SETUSER", "viewer", "on", ">secret", "~*", "+@all", "-eval").Err())
	client := redis.NewClient(&redis.Options{Addr: server.Addr(), Username: "viewer", Password: "secret"})
	defer client.Close()
	forbidden, cutOff, probing := loadThrough(t, client), loadThrough(t, client), loadThrough(t, client)
	for _, load := range []func(...string) error{forbidden, cutOff, probing} {
		must.Be(t, load("EVALSHA"), errOpen)
	}
	err := forbidden("EVAL", "EVALSHA", "EVAL")
	if _, ok := errors.AsType[*contract.ConfigurationError](err); !ok {
		t.Errorf("got %v without the script, want a ConfigurationError", err)
	}

	load(t, registerOn(admin))
	must.Be(t, forbidden("EVALSHA"), nil)
	must.Be(t, cutOff("EVAL", "EVALSHA"), nil)
	must.Be(t, probing("EVAL"), errOpen)
	must.Be(t, probing("EVALSHA"), nil)
}
