package redisfence

import (
	"context"
	"crypto/fips140"
	_ "embed"
	"errors"
	"strconv"
	"strings"

	"example.com/leaderelection/fence"
	"github.com/redis/go-redis/v9"
)

//go:embed scripts/fence.lua
var fenceLua string

// Script is a Lua script that runs only if the caller's term is at least the highest term that a
// fence has seen. Use it for writes that [Guard.Set] cannot express. Create it once with
// [NewScript] and reuse it. It is safe for concurrent use.
type Script struct {
	script  *redis.Script
	shebang bool
}

// NewScript returns a Script for the given Lua source, written as for EVAL. The script sees only
// its own KEYS and ARGV.
//
// The fence check (scripts/fence.lua) is prepended to the source, so line numbers in Redis error
// messages are offset by its length. For the same reason, [Script.Run] rejects a source that starts
// with a shebang line (#!lua), which Redis accepts only as the first line.
func NewScript(source string) *Script {
	// Lua treats both line endings alike, but the script's hash should not depend on the checkout.
	text := strings.ReplaceAll(fenceLua+source, "\r\n", "\n")
	// Redis identifies a script by its SHA-1 hash, and computing SHA-1 panics in Go's strict FIPS
	// mode. Bypassing that check is safe, because the hash is not used for security.
	var script *redis.Script
	fips140.WithoutEnforcement(func() { script = redis.NewScript(text) })
	return &Script{script: script, shebang: strings.HasPrefix(source, "#!")}
}

// Run runs the script, like [redis.Script.Run], unless the term in ctx is lower than the highest
// term that the guard's fence has seen. The check and the script execute atomically.
//
// The result's error is either one that [Guard.Check] can return or the script's own, including
// [redis.Nil]. As with any Redis script, writes made before a failure are not rolled back.
func (s *Script) Run(ctx context.Context, guard *Guard, keys []string, args ...any) *redis.Cmd {
	term, err := fence.Term(ctx)
	if err == nil {
		err = guard.check(keys)
	}
	if err == nil && s.shebang {
		err = errors.New("redisfence: the script starts with a shebang line: remove it, because the fence check is prepended to the script")
	}
	if err != nil {
		refused := redis.NewCmd(ctx)
		refused.SetErr(err)
		return refused
	}
	allKeys := append(append(make([]string, 0, len(keys)+1), keys...), guard.key)
	allArgs := append(append(make([]any, 0, len(args)+1), args...), strconv.FormatInt(term, 10))
	cmd := s.script.Run(ctx, guard.client, allKeys, allArgs...)
	if err := cmd.Err(); err != nil {
		cmd.SetErr(guard.explain(err, keys, term))
	}
	return cmd
}
