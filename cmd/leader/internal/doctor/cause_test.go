package doctor

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/dns"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/testkit/must"
)

// This also shows that each client looks up its hosts with package dns.
func TestFailingDNSIsNamed(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"redis+sentinel://store.test/main", "postgres://user@store.test/db", "mysql://user@store.test/db", "etcd://store.test",
	} {
		t.Run(url, func(t *testing.T) {
			t.Parallel()
			location := stores.Location{URL: url, DNS: &dns.Resolver{
				DialServer: func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no route") },
			}}
			options := Options{DNS: location.DNS, Open: func() (Store, func(), error) {
				store, err := location.Open()
				return store, store.Close, err
			}}
			if client, err := location.OpenRedis(); err == nil {
				defer client.Close()
				options.Client = client
			}
			answer, results, err := Examine(t.Context(), options, func(string) {})
			must.Succeed(t, err)
			if want := "DNS lookup of store.test"; results[0].Status != Fail || !strings.Contains(results[0].Found, want) {
				t.Errorf("got %+v and %+v, want a failure with %q", answer, results, want)
			}
		})
	}
}
