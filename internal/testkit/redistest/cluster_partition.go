package redistest

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"example.com/leaderelection/internal/testkit/servertest"
)

// isolatedSources are the addresses from which isolated nodes connect. Only Linux has them by default.
var isolatedSources = []string{"127.0.0.2", "127.0.0.3"}

// Isolate partitions a primary from all other nodes, including its replicas, until heal is called.
// Clients still reach every node. The nodes must be Redis 7.0 or later, and replicate as the default
// user.
func (c *Cluster) Isolate(primary *Server) (heal func()) {
	c.t.Helper()
	links := c.proxyBusOf(primary)[primary]
	for _, link := range links {
		link.BlackHole()
	}
	primary.disconnectReplicas()

	return func() {
		c.t.Helper()
		primary.must("ACL", "SETUSER", "default", "+psync", "+sync")
		// Stop connecting from an address in isolatedSources, because the other nodes run in
		// protected mode and would refuse it.
		primary.must("CONFIG", "SET", "bind-source-addr", "")
		for _, link := range links {
			link.Restore()
		}
	}
}

// IsolateWithReplica is like Isolate, but one replica keeps replicating from the primary, and is
// partitioned from the other nodes too. After changeSides, that replica reaches them again. The
// primary stays isolated.
func (c *Cluster) IsolateWithReplica(primary, replica *Server) (changeSides func()) {
	c.t.Helper()
	for _, node := range c.Nodes() {
		node.must("CONFIG", "SET", "protected-mode", "no") // it would refuse the replica's source address
		node.must("ACL", "SETUSER", "isolated", "on", ">isolated", "+psync", "+replconf", "+ping")
	}
	replica.must("CONFIG", "SET", "masteruser", "isolated", "masterauth", "isolated")
	links := c.proxyBusOf(primary, replica)
	for _, link := range slices.Concat(links[primary], links[replica]) {
		link.BlackHole()
	}
	primary.disconnectReplicas()

	return func() {
		for _, link := range links[replica] {
			link.Restore()
		}
	}
}

// proxyBusOf moves the Cluster's bus behind proxies, and returns those that carry the connections
// from and to each of the given nodes. The proxies recognize such a node by its source address.
func (c *Cluster) proxyBusOf(isolated ...*Server) map[*Server][]*servertest.Proxy {
	c.t.Helper()
	links := map[*Server][]*servertest.Proxy{}
	for i, node := range isolated {
		node.must("CONFIG", "SET", "bind-source-addr", isolatedSources[i])
	}
	for _, node := range c.Nodes() {
		bus := fmt.Sprint("127.0.0.1:", node.busPort)
		front := servertest.NewProxy(c.t, bus)
		for i, source := range isolated {
			link := front
			if node != source {
				link = servertest.NewProxy(c.t, bus)
				front.RedirectFrom(isolatedSources[i], link.Addr())
			}
			links[source] = append(links[source], link)
		}
		_, port, _ := net.SplitHostPort(front.Addr())
		node.must("CONFIG", "SET", "cluster-announce-ip", "127.0.0.1", "cluster-announce-bus-port", port)
	}
	for _, node := range c.Nodes() {
		unproxied := fmt.Sprintf(":%d@%d", node.Port, node.busPort)
		c.await("the nodes to use the proxies", func(other *Server) bool {
			return other == node || !strings.Contains(fmt.Sprint(other.must("CLUSTER", "NODES")), unproxied)
		})
	}
	return links
}
