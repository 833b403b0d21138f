package e2e

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

// This file follows the page on Helm charts. It runs no chart, but servers with the charts' logins.

const chartsPage = storePages + "redis-charts.md"

func TestProcedureConnectToAChart(t *testing.T) {
	nightly(t)
	t.Parallel()
	urls := docexample.Spans(contentOf(chartsPage), "://")
	if len(urls) == 0 {
		t.Fatal("the page has no URL, want one for each chart")
	}
	for _, documented := range urls {
		u, err := url.Parse(documented)
		must.Succeed(t, err)
		t.Run(u.Host, func(t *testing.T) {
			procedure(t, func(f *fleet) {
				f.use(startLikeAChart(t, *u))
				f.launch()
			})
		})
	}
}

// startLikeAChart starts what a chart's URL leads to, and returns that URL with the test's names. If
// a chart has a password, its sentinels require it too.
func startLikeAChart(t *testing.T, u url.URL) string {
	password, hasPassword := u.User.Password()
	if u.Port() != "26379" {
		server := redistest.Start(t)
		server.Configure("requirepass", password)
		u.Host = server.Addr()
		return u.String()
	}
	s := redistest.StartSentinels(t, 2)
	name := s.Options().MasterName
	if hasPassword {
		for _, server := range s.Servers {
			server.Configure("masterauth", password)
			server.Configure("requirepass", password)
		}
		for _, sentinel := range s.Monitors() {
			redisCLI(t, sentinel, "SENTINEL", "SET", name, "auth-pass", password)
			redisCLI(t, sentinel, "SENTINEL", "CONFIG", "SET", "sentinel-pass", password)
			redisCLI(t, sentinel, "ACL", "SETUSER", "default", ">"+password)
		}
	}
	u.Host = s.Monitors()[0].Addr()
	u.Path = name
	return u.String()
}

// In Bitnami's chart, the primary's stop hook pauses writes and starts a failover. The pod's sentinel
// then stops before it has redirected the other replica, so the new primary is alone until the old one
// has restarted and synchronized.
func TestProcedureChartRestartsThePrimary(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		s := redistest.StartSentinels(t, 2)
		name := s.Options().MasterName
		old := s.Servers[0]
		promoted := s.Servers[1]
		promoted.Configure("repl-diskless-sync-delay", "5") // Redis's default
		s.Servers[2].Configure("replica-priority", "0")
		redisCLI(t, s.Servers[2], "ACL", "SETUSER", "default", "-replicaof", "-slaveof")
		f.use("redis+sentinel://" + s.Monitors()[1].Addr() + "/" + name)
		command, _, _ := strings.Cut(docexample.Block(t, chartsPage, "leader run"), " -- ")
		leader := f.launch(strings.Fields(strings.TrimPrefix(command, "leader run --key scheduler"))...)

		redisCLI(t, old, "CLIENT", "PAUSE", "22000", "WRITE")
		redisCLI(t, s.Monitors()[0], "SENTINEL", "FAILOVER", name)
		f.awaitFailover("the promotion", func() bool {
			named := redisCLI(t, s.Monitors()[1], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)
			return strings.Join(strings.Fields(named), ":") == promoted.Addr()
		})
		s.Monitors()[0].Kill()
		old.Kill()
		time.Sleep(7 * time.Second)
		old.Start()
		old.Follow(promoted)

		time.Sleep(2 * defaultTTL) // for the rest of the longer lease
		f.expectSameTerm(leader)
	})
}
