package dashboard

import (
	"cmp"
	"context"
	"strings"
	"unicode/utf8"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/recordsize"
)

// requester returns the text that the history records, in the form of --by "alice, ticket 4711".
func (req adminRequest) requester() string {
	by := cmp.Or(strings.TrimSpace(req.By), "somebody")
	reason := strings.TrimSpace(req.Reason)
	switch {
	case reason == "":
		return by
	case reason == by, strings.HasPrefix(reason, by+", "):
		// The reason for extending a pause is that pause's whole text, which can already name this user.
		return reason
	default:
		return by + ", " + reason
	}
}

// splitRequester returns the part of the requester that the store accepts, and the rest. The rest is
// empty if the name alone is too long, because the store's error then names the cause.
func (req adminRequest) splitRequester() (accepted, rest string) {
	text := req.requester()
	if len(text) <= recordsize.MaxName || len(req.By) > recordsize.MaxName {
		return text, ""
	}
	end := recordsize.MaxName
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end], text[end:]
}

// reasonKeeper is a store for a request without a reason. Each election whose pause the request can
// extend keeps that pause's text, because the shards of a group can have different reasons.
type reasonKeeper struct {
	contract.Store
	req    adminRequest
	pauses report.Pauses
}

func (k reasonKeeper) Administer(ctx context.Context, key string, request contract.AdminRequest) (contract.State, error) {
	if earlier := k.pauses[key]; earlier != nil && !earlier.Until.IsZero() {
		extension := k.req
		extension.Reason = earlier.By
		request.By, _ = extension.splitRequester() // the user cannot shorten that text
	}
	return k.Store.Administer(ctx, key, request)
}
