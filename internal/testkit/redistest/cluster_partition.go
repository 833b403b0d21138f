package redistest

import (
	"fmt"
	"net"
	"strings"

	"example.com/leaderelection/internal/testkit/servertest"
)

// isolatedSource is the address from which an isolated node connects. Only Linux has it by default.
const isolatedSource = "127.0.0.2"

// Isolate partitions a primary from all other nodes, including its replicas, until heal is called.
// Clients still reach every node. The nodes must be Redis 7.0 or later, and replicate as the default
// user.
func (c *Cluster) Isolate(primary *Server) (heal func()) {
	c.t.Helper()
	links := c.proxyBusOf(primary)
	for _, link := range links {
		link.BlackHole()
	}
	primary.disconnectReplicas()

	return func() {
		c.t.Helper()
		primary.must("ACL", "SETUSER", "default", "+psync", "+sync")
		primary.must("CONFIG", "SET", "bind-source-addr", "") // protected mode would refuse that address
		for _, link := range links {
			link.Restore()
		}
	}
}

// proxyBusOf moves the Cluster's bus behind proxies, and returns those that carry the connections
// from and to one node. The proxies recognize that node by its source address.
func (c *Cluster) proxyBusOf(isolated *Server) (links []*servertest.Proxy) {
	c.t.Helper()
	isolated.must("CONFIG", "SET", "bind-source-addr", isolatedSource)
	for _, node := range c.Nodes() {
		bus := fmt.Sprint("127.0.0.1:", node.busPort)
		front := servertest.NewProxy(c.t, bus)
		link := front
		if node != isolated {
			link = servertest.NewProxy(c.t, bus)
			front.RedirectFrom(isolatedSource, link.Addr())
		}
		links = append(links, link)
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
