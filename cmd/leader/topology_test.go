//go:build unix

package main

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/doctor"
	"example.com/leaderelection/internal/proof/redistest"
)

// sentinelURL and clusterURL are what people would write for a Redis of a test's.
func sentinelURL(scheme, login string, s *redistest.Sentinels) string {
	options := s.Options()
	return scheme + "://" + login + strings.Join(options.SentinelAddrs, ",") + "/" + options.MasterName
}

func clusterURL(scheme, login string, c *redistest.Cluster) string {
	return scheme + "://" + login + strings.Join(c.Options().Addrs, ",")
}

// awkward is a login whose password must be escaped, and rules is its user in Redis.
const awkward = "worker:p%40ss%2Cw%2Frd@"

var rules = []any{"on", ">p@ss,w/rd", "~*", "&*", "+@all"}

func flagsFor(own *redistest.Certificates) []string {
	return []string{"--tls-ca", own.CAFile, "--tls-cert", own.Client.CertFile, "--tls-key", own.Client.KeyFile}
}

func TestElectionsUnderSentinelByTLS(t *testing.T) {
	t.Parallel()
	own := redistest.NewCertificates(t)
	s := redistest.StartSentinels(t, 0, redistest.WithCertificates(own))
	for _, server := range s.Servers {
		server.PermitUser("worker", rules...)
	}
	s.PermitSentinelUser("watcher", "on", ">hunter&2+2", "&*", "+@all")
	address := sentinelURL("rediss+sentinel", awkward, s) + "?sentinel_username=watcher&sentinel_password=" + url.QueryEscape("hunter&2+2") + "&read_timeout=4s&dial_timeout=5s"

	expectElections(t, address, flagsFor(own), []string{"nightly", "weekly"})

	run(t, address, append(flagsFor(own), append([]string{"--ttl", "2s"}, reader...)...)...).awaitLog("leading")
	expectIn(t, s.SentinelClients(), "user=watcher")
	expectIn(t, s.Servers[0].Clients(), "user=worker")
}

func TestElectionsOnAClusterByTLS(t *testing.T) {
	t.Parallel()
	own := redistest.NewCertificates(t)
	c := redistest.StartCluster(t, 3, 0, redistest.WithCertificates(own), redistest.WithConfig("cluster-node-timeout", "15000"))
	var keys []string
	primaries := map[*redistest.Server]bool{} // each has one of the elections
	for _, key := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
		if node := c.PrimaryOf(key); !primaries[node] {
			keys, primaries[node] = append(keys, key), true
		}
	}
	if len(keys) != 3 {
		t.Fatalf("the elections %v are not on three primaries", keys)
	}
	for _, node := range c.Nodes() {
		node.PermitUser("worker", rules...)
	}

	expectElections(t, clusterURL("rediss+cluster", awkward, c)+"?dial_timeout=5s", flagsFor(own), keys)
}

// expectElections has each of them led, and asks by each kind of client that leader makes.
func expectElections(t *testing.T, url string, flags, keys []string) {
	t.Helper()
	with := func(more ...string) []string { return append(append([]string{more[0]}, flags...), more[1:]...) }
	for _, key := range keys {
		startOn(t, url, append(with("run", "--ttl", "5s", "--key", key, "--id", "leader-of-"+key), reader...)...).awaitLog("leading")
	}
	startOn(t, url, with("watch", "--key", keys[0])...).awaitOutput("leader-of-" + keys[0] + " leads")

	all := askFor[list](t, url, 0, with("list")...)
	found := make([]string, 0, len(keys))
	for _, each := range all.Elections {
		found = append(found, each.Election)
	}
	if strings.Join(found, " ") != strings.Join(keys, " ") {
		t.Errorf("list: %q, want %q", found, keys)
	}

	examined := startOn(t, url, with("doctor", "--ttl", "5s", "--key", keys[0], "-o", "json")...)
	examined.status() // 0 or 1: these servers are what they are
	for _, check := range decode[diagnosis](t, examined.stdout.String(), json.Unmarshal).Checks {
		if check.Check == "reachable" && check.Status != doctor.OK || strings.Contains(check.Found, "were not asked") {
			t.Errorf("doctor: %+v", check)
		}
	}
}

// With replicas, nothing else keeps the promise of one leader through a partition (F14).
func TestLeaderWaitsForReplicas(t *testing.T) {
	t.Parallel()
	address := sentinelURL("redis+sentinel", "", redistest.StartSentinels(t, 1))
	few := run(t, address, append([]string{"--key", "few", "--replica-acks", "2", "--ttl", "2s", "--wait", "6s"}, reader...)...)
	enough := run(t, address, append([]string{"--key", "enough", "--replica-acks", "1", "--ttl", "2s"}, reader...)...)
	enough.awaitLog("leading")
	few.expect(statusWaited, "", "1 of 2")
	startOn(t, "postgres://127.0.0.1:1/db", append([]string{"run", "--replica-acks", "1"}, reader...)...).expectStatus(statusFailed) // it is for Redis only
}
