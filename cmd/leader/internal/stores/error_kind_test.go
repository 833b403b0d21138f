package stores

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestAdviceIgnoresNetworkErrorsThatTheAPIServerQuotes(t *testing.T) {
	const webhook = `failed calling webhook "policy.example": failed to call webhook: Post "https://policy.example/": `
	const refused = "dial tcp 10.0.0.1:443: connect: connection refused"
	quoting := func(message string) error { return apierrors.NewInternalError(errors.New(message)) }
	for name, test := range map[string]struct {
		err  error
		want string // "" for no advice
	}{
		"a stopped webhook":      {err: quoting(webhook + refused), want: "repair that webhook"},
		"a removed webhook":      {err: quoting(webhook + "dial tcp: lookup policy.example: no such host"), want: "repair that webhook"},
		"a webhook's DNS":        {err: quoting(webhook + "dial tcp: lookup policy.example: server misbehaving"), want: "repair that webhook"},
		"a webhook without pods": {err: quoting(webhook + `no endpoints available for service "policy"`), want: "repair that webhook"},
		"a silent webhook":       {err: quoting(webhook + "context deadline exceeded"), want: "repair that webhook"},
		"the cluster's etcd":     {err: quoting(refused)},
		"a stopped API server":   {err: &url.Error{Op: "Get", Err: errors.New(refused)}, want: "start the store"},
	} {
		got := Advice(fmt.Errorf("kubernetes: election %q: %w", "jobs", test.err))
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: got the advice %q, want %q", name, got, test.want)
		}
	}
}
