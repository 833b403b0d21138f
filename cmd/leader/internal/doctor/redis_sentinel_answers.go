package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/errkind"
)

// sentinelAnswer is the address of the primary according to one Sentinel.
type sentinelAnswer struct {
	sentinel, primary string
	err               error
}

// askSentinels returns the answers of those Sentinels that name a primary, and of those that reject
// the login or the command.
func (t *redisTarget) askSentinels(ctx context.Context, addrs []string) (answers, denials []sentinelAnswer) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout/2)
	defer cancel()
	all := askAll(addrs, func(addr string) sentinelAnswer {
		sentinel := t.sentinelClient(addr)
		defer func() { _ = sentinel.Close() }()
		named, err := sentinel.GetMasterAddrByName(ctx, t.Sentinel.MasterName).Result()
		answer := sentinelAnswer{sentinel: addr, err: err}
		if len(named) == 2 {
			answer.primary = net.JoinHostPort(named[0], named[1])
		}
		return answer
	})
	for _, answer := range all {
		switch {
		case answer.primary != "":
			answers = append(answers, answer)
		case isRedisReply(answer.err):
			denials = append(denials, answer)
		}
	}
	return answers, denials
}

func describeAnswers(answers []sentinelAnswer) string {
	texts := make([]string, len(answers))
	for i, answer := range answers {
		texts[i] = fmt.Sprintf("the Sentinel %s names %s", answer.sentinel, answer.primary)
	}
	return strings.Join(texts, ", ")
}

const wrongPrimaryRemedy = "if a failover is under way, wait for it. Otherwise every Sentinel must name the same running primary, " +
	"by an address that this machine can reach"

// unreachablePrimary explains a failure to connect to an address that a Sentinel has named, and which
// therefore is not in the URL. It returns the zero cause for any other failure.
func (t *redisTarget) unreachablePrimary(ctx context.Context, err error) cause {
	if t.Sentinel == nil || err == nil || !isDialFailure(err) {
		return cause{}
	}
	// The attempt to connect may have used up the context's time.
	answers, _ := t.askSentinels(context.WithoutCancel(ctx), t.Sentinel.SentinelAddrs)
	if len(answers) == 0 {
		return cause{}
	}
	return cause{
		why: fmt.Sprintf("this machine cannot reach the primary (%s): %s", reason(err), describeAnswers(answers)),
		do:  wrongPrimaryRemedy,
	}
}

func isDialFailure(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return (ok && failed.Op == "dial") || isTimeout(err) || stores.KindOf(err) == errkind.UnknownHost
}

// checkAgreement reports Sentinels that name different primaries. Such a disagreement can go
// unnoticed by the other checks, because the doctor's own client may happen to have asked a
// Sentinel that names the real primary. A Sentinel that denies the request does not count as
// agreeing. Two addresses with the same run ID are one primary, as in the instances' vote.
func checkAgreement(r *Result, answers, denials []sentinelAnswer, views map[string]sentinelView) {
	for _, denied := range denials {
		r.unknown("which primary the Sentinel "+denied.sentinel+" names", denied.err, grantOnSentinels)
	}
	disagrees := func(a sentinelAnswer) bool {
		runID := views[a.sentinel].primary["runid"]
		isSameServer := runID != "" && runID == views[answers[0].sentinel].primary["runid"]
		return a.primary != answers[0].primary && !isSameServer
	}
	if slices.ContainsFunc(answers, disagrees) {
		r.warn("the Sentinels disagree about the primary, so an instance may connect to the wrong one: "+describeAnswers(answers), wrongPrimaryRemedy)
	}
}
