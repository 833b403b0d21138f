package e2e

import (
	"crypto/x509"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// A firewall forgets the open connections to an etcd member, while new ones work. Every leader must
// keep its term, both on its first connections and on those that replace them.
//
// Silencing several members at once can still cost a term, because the client finds their dead
// connections one after another.
func TestF04SilentConnectionsToEtcd(t *testing.T) {
	testenv.SkipIfShort(t)
	needs(t, "ip", "nft", "nsenter", "ss", "unshare")
	for _, members := range []int{1, 3} {
		t.Run(fmt.Sprint("members=", members), func(t *testing.T) {
			var lost []string
			retryIfStalled(func() bool {
				t.Run("attempt", func(t *testing.T) { lost = termsLostToAFirewall(t, members) })
				return len(lost) == 0
			})
			if len(lost) > 0 {
				t.Errorf("these leaders lost their terms, want none:\n%s", strings.Join(lost, "\n"))
			}
		})
	}
}

func termsLostToAFirewall(t *testing.T, members int) (lost []string) {
	machines := bootEtcdMachines(t, members+1)
	client := machines[members]
	servers := machines[:members]
	leaders := map[string]*process{}
	for scheme, flags := range startEtcdWithAndWithoutTLS(t, servers) {
		for _, ttl := range []string{"5s", "10s"} {
			for i := range 4 {
				key := fmt.Sprint(scheme, "-", ttl, "-", i)
				leaders[key] = client.start("", fmt.Sprintf("leader run %s --key %s --ttl %s -- cat", flags, key, ttl))
				time.Sleep(850 * time.Millisecond) // spreads the renewals over a heartbeat
			}
		}
	}
	for _, leader := range leaders {
		leader.awaitLog("leading")
	}
	for _, connections := range []string{"first", "second"} {
		if got, want := client.silenceConnections(servers[0], "10.0.0.1"), len(leaders); got < want {
			t.Fatalf("silenced %d connections, want at least %d", got, want)
		}
		time.Sleep(20 * time.Second) // longer than a lease, and than gRPC takes to replace an idle connection
		for key, leader := range leaders {
			if leader.HasEnded() || strings.Contains(leader.stderr.String(), "term ended") {
				lost = append(lost, fmt.Sprintf("%s on its %s connections:\n%s", key, connections, leader.stderr.String()))
				delete(leaders, key)
			}
		}
		t.Logf("after the %s connections, %d terms are lost and %d are kept", connections, len(lost), len(leaders))
	}
	return lost
}

// startEtcdWithAndWithoutTLS starts a cluster, and returns leader's flags for each URL scheme.
func startEtcdWithAndWithoutTLS(t *testing.T, servers []*etcdMachine) map[string]string {
	t.Helper()
	list := func(format string) string {
		items := make([]string, len(servers))
		for i := range servers {
			items[i] = fmt.Sprintf(format, i+1)
		}
		return strings.Join(items, ",")
	}
	certs := redistest.NewCertificates(t)
	for i, m := range servers {
		host := fmt.Sprint("10.0.0.", i+1)
		pair := certs.Issue(host, func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.ParseIP(host)} })
		settings := []string{
			m.settings,
			"ETCD_INITIAL_CLUSTER=" + list("m%[1]d=http://10.0.0.%[1]d:2380"),
			fmt.Sprintf("ETCD_LISTEN_CLIENT_URLS=http://%[1]s:2379,https://%[1]s:2479", host),
		}
		command := fmt.Sprintf("etcd --unsafe-no-fsync --cert-file '%s' --key-file '%s'", pair.CertFile, pair.KeyFile)
		m.member = m.start(strings.Join(settings, "\n"), command)
	}
	for _, m := range servers {
		m.member.awaitLog("ready to serve")
	}
	return map[string]string{
		"etcd":  "--store etcd://" + list("10.0.0.%d:2379"),
		"etcds": "--store etcds://" + list("10.0.0.%d:2479") + " --tls-ca '" + certs.CAFile + "'",
	}
}

// silenceConnections drops all further packets of the machine's open connections to a server, and
// returns their number. The receiver drops the packets, because a sender would notice its own filter.
func (m *etcdMachine) silenceConnections(server *etcdMachine, host string) int {
	m.t.Helper()
	sockets := regexp.MustCompile(`(\S+):(\d+) +(\S+):(\d+)`).FindAllStringSubmatch(m.run("ss -Htn state established dst "+host), -1)
	var rules strings.Builder
	rules.WriteString("add table ip firewall; add chain ip firewall input { type filter hook input priority 0; };")
	for _, socket := range sockets {
		const drop = "add rule ip firewall input ip saddr %s tcp sport %s ip daddr %s tcp dport %s drop;"
		fmt.Fprintf(&rules, drop, socket[1], socket[2], socket[3], socket[4])
		fmt.Fprintf(&rules, drop, socket[3], socket[4], socket[1], socket[2])
	}
	for _, machine := range []*etcdMachine{m, server} {
		machine.start("", "nft '"+rules.String()+"'").expectStatus(0)
	}
	return len(sockets)
}
