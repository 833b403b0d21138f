package doctor

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/redisregister"
)

// scripts looks whether Redis executes any. SCRIPT is not needed: what Redis doesn't know
// by its hash is sent as text (F19).
func scripts(ctx context.Context, e *target, r *Result) {
	const unknownHash = "0000000000000000000000000000000000000000"
	for _, attempt := range []struct {
		command string
		err     error
	}{
		{"EVALSHA", e.node.EvalSha(ctx, unknownHash, []string{e.names.Lock}).Err()},
		{"EVAL", e.node.Eval(ctx, "return 1", []string{e.names.Lock}).Err()},
	} {
		switch err := attempt.err; {
		case err == nil, strings.Contains(err.Error(), "NOSCRIPT"):
			r.note("%s is permitted", attempt.command)
		case strings.Contains(err.Error(), "scripting engine"):
			r.fail(reason(err), "install or load Valkey's Lua module")
		case saysOfRedis(err):
			r.fail(attempt.command+" is refused: "+reason(err), fmt.Sprintf("grant it, and the keys of the election: the ACL line in docs/redis.md, with %s for elector. What is renamed in redis.conf can't be used", e.user()))
		default:
			r.unknown("whether "+attempt.command+" is permitted", err, "try again")
		}
	}
}

// infoScript is INFO as the election's scripts ask it.
const infoScript = `
local text = ''
for _, section in ipairs(ARGV) do text = text .. redis.call('INFO', section) end
return text`

// signs are what swap.lua reads of INFO to notice that Redis has lost its memory.
var signs = []string{"master_replid", "master_replid2", "role", "uptime_in_seconds", "evicted_keys", "cmdstat_"}

// infoInScripts looks what the scripts are told: less than a client, on some services.
func infoInScripts(ctx context.Context, e *target, r *Result) {
	text, err := e.node.Eval(ctx, infoScript, []string{e.names.Lock}, "server", "replication", "stats", "commandstats").Text()
	if err != nil && !saysOfRedis(err) {
		r.unknown("what scripts are told by INFO", err, "try again")
		return
	}
	missing := slices.DeleteFunc(slices.Clone(signs), func(sign string) bool { return strings.Contains(text, "\n"+sign) })
	remedy := fmt.Sprintf(infoRemedy, e.user())
	switch {
	case err != nil:
		r.warn("scripts may not use it ("+reason(err)+"): that Redis lost its data is noticed only by candidates that have seen a term", remedy)
	case len(missing) > 0:
		r.warn("it doesn't tell scripts "+strings.Join(missing, ", ")+": a first election may come too early after Redis has lost a lease, or wait without need", remedy)
	default:
		r.note("scripts can tell whether Redis has lost its data")
	}
}

// permissions looks whether the user may do all that an election does. Reading is tried on
// the election itself, which that doesn't disturb; all else on one of the examination's
// own, that lies in the same slot and matches the same patterns of an ACL.
func permissions(ctx context.Context, e *target, r *Result) {
	remedy := "grant the ACL line in docs/redis.md to the user " + e.user()
	if isRefusal(e.inspectErr) {
		r.fail("the election can't be read: "+reason(e.inspectErr), remedy)
		return
	}
	if isRefusal(e.retractErr) {
		r.warn(fmt.Sprintf("who leads can't be shown under %q: %s", e.Config.RedisInfoKeyName, reason(e.retractErr)), remedy)
	}
	if e.played.err == nil { // else PING has told that no write is taken
		e.played = e.rehearse(ctx)
		defer e.tidyUp(ctx, r)
	}
	if ofKeys.MatchString(errkind.Cause(e.played.err)) {
		remedy = fmt.Sprintf("permit keys beside the election's, as docs/redis.md does: ~%s*", strings.TrimSuffix(e.names.Copy, "copy"))
	}
	e.judgeRehearsal(r, remedy)
}

// lacking finds what Redis answers to who may not do something, or where there is no such thing.
var lacking = regexp.MustCompile(`NOPERM|ACL failure|[Uu]nknown( Redis)? command|can't (access|run)`)

// ofKeys finds what it answers where only the keys are not permitted.
var ofKeys = regexp.MustCompile(`NOPERM.*access (a|one of the) key`)

func isRefusal(err error) bool {
	_, ok := errors.AsType[*leaderelection.ConfigurationError](err)
	return ok && lacking.MatchString(errkind.Cause(err))
}

// tidyUp removes what the rehearsal has left, also when the examination is interrupted.
func (e *target) tidyUp(ctx context.Context, r *Result) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), e.patience/2)
	defer cancel()
	keys := redisregister.NamesOf(e.own).Keys()
	err := e.Client.Del(ctx, keys...).Err()
	if err != nil && (e.played.wrote || !strings.HasPrefix(err.Error(), "NOPERM") && refusalOf(err) == nil) { // else the bid was refused too
		r.warn(fmt.Sprintf("what was tried may be left under %q and what begins so, for a week: %s", e.own, reason(err)), "DEL "+strings.Join(keys, " "))
	}
}

// wakeUps sends itself a message on a channel as a candidate's, and listens to the one of
// onlookers as well: nobody who counts is listened to in somebody else's place.
func wakeUps(ctx context.Context, e *target, r *Result) {
	subscription := e.Client.Subscribe(ctx) // to nothing yet: it would not return its error
	defer func() { _ = subscription.Close() }()
	failed := "followers can't listen"
	err := subscription.Subscribe(ctx, e.names.Events, e.own)
	for confirmed := 0; confirmed < 2 && err == nil; {
		var heard any
		heard, err = subscription.Receive(ctx) // which ends with ctx
		if _, ok := heard.(*redis.Subscription); ok {
			confirmed++
		}
	}
	if err == nil {
		failed = "a release wakes nobody"
		err = e.Client.Publish(ctx, e.own, "vacant").Err()
	}
	if err == nil {
		_, err = subscription.ReceiveMessage(ctx)
	}
	switch {
	case err == nil:
		r.note("followers are woken: a message was sent, and arrived")
	case saysOfRedis(err) && refusalOf(err) == nil:
		r.warn(failed+": "+reason(err), fmt.Sprintf("ACL SETUSER %s +subscribe +unsubscribe +publish &%s*. Until then followers ask every --retry (%v), which is how long nobody may lead after a stop", e.user(), e.names.Events, e.Config.RetryInterval))
	default:
		r.warn("whether followers can be woken is not known: "+reason(err), "see the other checks, and whether a proxy in between passes PUBLISH and SUBSCRIBE on")
	}
}
