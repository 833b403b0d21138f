package e2e

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
)

// This file follows the setup steps of docs/stores/redis.md, and then crashes the primary.

const redisPage = storePages + "redis.md"

func TestProcedureSetUpOneRedis(t *testing.T) {
	procedure(t, func(f *fleet) {
		server := redistest.Start(t, documentedRedisConfig(t)...)
		addRedisUsers(t, server)
		redisusers.TurnOffDefault(t, server)
		f.connectAsDocumented("redis", []string{server.Addr()})

		server.Kill()
		server.Start()
	})
}

func TestProcedureSetUpSentinel(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		sentinels := redistest.StartSentinels(t, 2, documentedRedisConfig(t)...)
		name := sentinels.Options().MasterName
		redisusers.Enter(t, "SENTINEL SET "+name+" "+documentedValue(t, "SENTINEL SET main"), sentinels.Monitors()...)
		deployOnSentinels(t, sentinels)
		redisusers.Change(t, redisusers.Addition(t, "elector", "elector", "+wait"), sentinels.Servers...)
		redisusers.TurnOffDefault(t, sentinels.Servers...)
		f.connectAsDocumented("redis+sentinel", sentinels.Options().SentinelAddrs, "/main", "/"+name)

		sentinels.Primary().Kill()

		f.awaitNewTerm()
	})
}

func TestProcedureSetUpCluster(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		config := documentedRedisConfig(t, "cluster-node-timeout", "cluster-allow-replica-migration")
		cluster := redistest.StartCluster(t, 3, 2, config...)
		deployOnCluster(t, cluster)
		redisusers.Change(t, redisusers.Addition(t, "elector", "elector", "+wait"), cluster.Nodes()...)
		f.connectAsDocumented("redis+cluster", cluster.Options().Addrs)

		cluster.PrimaryOf("jobs").Kill()

		f.awaitNewTerm()
	})
}

// documentedRedisConfig returns the page's settings for every data node, and the additional ones.
func documentedRedisConfig(t *testing.T, additional ...string) []redistest.Option {
	t.Helper()
	names := append([]string{"maxmemory-policy", "appendonly"}, additional...)
	options := make([]redistest.Option, 0, len(names)+1)
	for _, name := range names {
		options = append(options, redistest.WithConfig(name, documentedValue(t, name)))
	}
	return append(options, redisusers.WithAdmin)
}

// documentedValue returns the rest of the page's first code span that starts with name.
func documentedValue(t *testing.T, name string) string {
	t.Helper()
	match := regexp.MustCompile("`" + name + " ([^`]+)`").FindStringSubmatch(contentOf(redisPage))
	if match == nil {
		t.Fatalf("%s has no value for %s, want one", redisPage, name)
	}
	return match[1]
}

// connectAsDocumented runs the page's shell commands for a URL scheme. The replacements are pairs
// of old and new text.
func (f *fleet) connectAsDocumented(scheme string, addrs []string, replacements ...string) {
	f.Helper()
	script := docexample.Block(f.T, redisPage, "export LEADER_STORE='"+scheme+"://")
	script = regexp.MustCompile(`(host\d:\d+,?)+`).ReplaceAllString(script, byName(strings.Join(addrs, ",")))
	replacements = append(replacements,
		"SENTINEL_PASSWORD", sentinelPassword,
		"PASSWORD", url.QueryEscape(userPassword),
		"--key scheduler", "",
		"-- ./scheduler", "",
		"'", "",
	)
	for line := range strings.Lines(strings.NewReplacer(replacements...).Replace(script)) {
		switch words := strings.Fields(line); {
		case words[0] == "export":
			f.env = append(f.env, words[1])
		case words[1] == "run":
			f.launch(words[2:]...)
		default:
			f.leader(0, words[1:]...)
		}
	}
}
