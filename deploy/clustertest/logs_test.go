package clustertest

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// The tests read container logs from the nodes' disks, because "kubectl logs" cannot reach a node
// that is cut off, a stopped kubelet or a deleted pod.

// keptLogs holds hard links to the container logs, which the kubelet removes with their pod.
const keptLogs = "/var/log/clustertest"

// linkLogs ignores errors, because pods disappear while it runs.
const linkLogs = "mkdir -p " + keptLogs + "; cp -aln /var/log/pods/. " + keptLogs + " 2>/dev/null; true"

// keepLogs links new container logs every second until stop is called.
func keepLogs() (stop func()) {
	onEachNode := func(script string) {
		for _, n := range cluster.nodes {
			if _, err := execute(nil, nil, n.command("sh", "-c", script)); err != nil {
				fmt.Fprintln(os.Stderr, "keeping container logs:", err)
			}
		}
	}
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(time.Second):
				onEachNode(linkLogs)
			}
		}
	}()
	return func() {
		done <- struct{}{}
		onEachNode("rm -rf " + keptLogs)
	}
}

// readLogs runs a command such as cat on all container logs of a namespace, and returns its output.
func readLogs(t *testing.T, namespace, command string) string {
	t.Helper()
	var all strings.Builder
	script := fmt.Sprintf("%s; find %s -path '*/%s_*.log' -exec %s {} +", linkLogs, keptLogs, namespace, command)
	for _, n := range cluster.nodes {
		all.WriteString(n.run(t, "sh", "-c", script))
	}
	return all.String()
}
