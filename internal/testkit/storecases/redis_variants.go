package storecases

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// prelude is a format string. Its argument is the body of a Lua function that replaces redis.call
// and redis.pcall.
const prelude = `local real = redis
local function replace(call) return function(name, ...) %s end end
local redis = setmetatable({ call = replace(real.call), pcall = replace(real.pcall) }, { __index = real })
`

// numbers is a function body for prelude. It simulates a server that returns TIME and the scores of
// a sorted set as numbers instead of strings, as Dragonfly does. It is a format string too, whose
// argument is the Lua expression that converts the score in reply[i].
const numbers = `local reply = call(name, ...)
if name == 'TIME' then return { tonumber(reply[1]), tonumber(reply[2]) } end
if name == 'ZRANGE' and select(-1, ...) == 'WITHSCORES' then for i = 2, #reply, 2 do reply[i] = %s end end
return reply`

// variant is a server that prepends a prelude to every script.
type variant struct {
	redisregister.Server
	call string
}

// Eval refuses to run a script by its hash, so that the register sends the script's text, to which
// the prelude can be prepended.
func (v variant) Eval(ctx context.Context, e redisregister.Eval) (any, error) {
	if e.ByHash {
		return nil, errors.New("NOSCRIPT No matching script")
	}
	e.Script = fmt.Sprintf(prelude, v.call) + e.Script
	return v.Server.Eval(ctx, e)
}

// RedisVariants checks how the register handles servers that only resemble Redis: those that return
// times as numbers, report the time as zero, or forbid TIME in scripts. It simulates them on
// server, which must be a real Redis on this machine.
func RedisVariants(t *testing.T, server redisregister.Server) {
	for name, score := range map[string]string{"integers": "tonumber(reply[i])", "doubles": "{ double = tonumber(reply[i]) }"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			expectServerTimes(t, redisregister.New(variant{server, fmt.Sprintf(numbers, score)}))
		})
	}
	load := func(t *testing.T, call string) error {
		_, err := redisregister.New(variant{server, call}).Load(t.Context(), t.Name(), register.Requester{})
		return err
	}
	t.Run("TIME is zero", func(t *testing.T) {
		t.Parallel()
		err := load(t, `if name == 'TIME' then return { 0, 0 } end return call(name, ...)`)
		if err == nil || !strings.Contains(err.Error(), "TIME") {
			t.Errorf("got %v, want an error that names TIME", err)
		}
	})
	t.Run("TIME is not allowed", func(t *testing.T) {
		t.Parallel()
		err := load(t, `return call(name == 'TIME' and 'MULTI' or name, ...)`) // scripts may not call MULTI
		if _, permanent := errors.AsType[*contract.ConfigurationError](err); !permanent || !strings.Contains(err.Error(), "TIME") {
			t.Errorf("got %v, want a ConfigurationError that names TIME", err)
		}
	})
}

// expectServerTimes checks each way in which the server's clock reaches the client.
func expectServerTimes(t *testing.T, r *redisregister.Register) {
	ctx, key, began := t.Context(), t.Name(), time.Now()
	expectNow := func(what string, got time.Time) {
		t.Helper()
		if got.Sub(began).Abs() > time.Hour {
			t.Errorf("%s: got %v, want about %v", what, got, began)
		}
	}
	var notified atomic.Pointer[register.Entry]
	r.Watch(ctx, key, "follower", func(e register.Entry) {
		if e.Version != "" {
			notified.Store(&e)
		}
	})
	await.That(t, "the subscription", func() bool {
		isSubscribed, err := r.IsSubscribed(ctx, key, "follower")
		return isSubscribed && err == nil
	})

	loaded, err := r.Load(ctx, key, register.Requester{ID: "follower", For: 10 * time.Minute})
	must.Succeed(t, err)
	expectNow("the time of Load", loaded.Now)

	written, swapped, err := r.Swap(ctx, key, register.Change{
		Record:  register.Record{Term: 1, Claim: "claim", Holder: "leader", TTL: time.Minute, Lease: time.Minute, Stamp: 1},
		Version: loaded.Version, Stamped: true, Leads: true, Notify: []string{"follower"}, Events: []register.Event{{Kind: "begin", Term: 1}},
	})
	if err != nil || !swapped {
		t.Fatalf("Swap: got %v, %v, want true, nil", swapped, err)
	}
	expectNow("the time of Swap", written.Now)
	await.That(t, "the notification", func() bool { return notified.Load() != nil })
	expectNow("the time of the notification", notified.Load().Now)

	present, history, err := r.MembersAndHistory(ctx, key, 10)
	if err != nil || len(present) != 1 || len(history) != 1 {
		t.Fatalf("MembersAndHistory: got %+v, %+v, %v, want one candidate and one event", present, history, err)
	}
	expectNow("the candidate's expiry", present[0].Until)
	expectNow("the time of the event", history[0].At)
}
