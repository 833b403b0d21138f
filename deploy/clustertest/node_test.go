package clustertest

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

// A node is the name of a cluster node. Tests that disrupt a node must not be parallel.
type node string

// command returns the command line that runs args on the node.
func (n node) command(args ...string) []string {
	return slices.Concat(cluster.nodeExec, []string{string(n)}, args)
}

func (n node) run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := execute(nil, nil, n.command(args...))
	must.Succeed(t, err)
	return out
}

func (n node) loadImages(archives []string) error {
	for _, path := range archives {
		archive, err := os.Open(path)
		if err != nil {
			return err
		}
		_, err = execute(nil, archive, n.command("ctr", "--namespace=k8s.io", "images", "import", "-"))
		err = errors.Join(err, archive.Close())
		if err != nil {
			return err
		}
	}
	return nil
}

// freeze pauses one of the node's programs until resume is called or the test ends.
func (n node) freeze(t *testing.T, program string) (resume func()) {
	t.Helper()
	pid := strings.TrimSpace(n.run(t, "pgrep", "--oldest", "--exact", program))
	n.run(t, "kill", "-STOP", pid)
	return n.undo(t, func() { n.run(t, "kill", "-CONT", pid) })
}

// cutOff drops all packets to and from the node until reconnect is called or the test ends.
func (n node) cutOff(t *testing.T) (reconnect func()) {
	t.Helper()
	rules := func(action string) {
		n.run(t, "iptables", "--wait", "--table", "mangle", action, "PREROUTING", "-i", "eth0", "-j", "DROP")
		n.run(t, "iptables", "--wait", "--table", "mangle", action, "POSTROUTING", "-o", "eth0", "-j", "DROP")
	}
	rules("--insert")
	return n.undo(t, func() { rules("--delete") })
}

// cordon keeps new pods off the node until uncordon is called or the test ends.
func (n node) cordon(t *testing.T) (uncordon func()) {
	t.Helper()
	_, err := kubectl("", "cordon", string(n))
	must.Succeed(t, err)
	return n.undo(t, func() {
		_, err := kubectl("", "uncordon", string(n))
		must.Succeed(t, err)
	})
}

// undo returns a function that calls repair once, at the latest when the test ends. The test then
// also waits until the node accepts pods again, so that the next test starts with a healthy cluster.
func (n node) undo(t *testing.T, repair func()) func() {
	repair = sync.OnceFunc(repair)
	t.Cleanup(func() {
		repair()
		eventually(t, func() error {
			taints, err := kubectl("", "get", "node", string(n), "--output=jsonpath={.spec.taints[*].key}")
			if strings.Contains(taints, "unreachable") || strings.Contains(taints, "not-ready") {
				return fmt.Errorf("node %s still has the taints %s", n, taints)
			}
			return err
		})
	})
	return repair
}
