package clustertest

import (
	"strings"
	"testing"
)

func TestSidecar(t *testing.T) {
	t.Parallel()
	a := app{namespace: newNamespace(t), manifest: "sidecar.yaml", kind: "deployment", name: "reports"}
	a.startRedis(t)
	a.apply(t, manifest(t, "sidecar.yaml"))
	a.checkStatus(t, "leader", "/leader")
	a.drill(t, "rollout", a.rollout)
	a.drill(t, "application crashed", func(t *testing.T, leader step) {
		a.inject(t, leader.pod, "crash")
		a.awaitField(t, "pod/"+leader.pod, lastExit+".exitCode", "3")
		a.awaitNewTerm(t, leader)
	})
	a.drill(t, "sidecar killed", func(t *testing.T, leader step) {
		id := strings.TrimPrefix(a.get(t, "pod/"+leader.pod, ".status.initContainerStatuses[0].containerID"), "containerd://")
		a.nodeOf(t, leader.pod).run(t, "ctr", "--namespace=k8s.io", "tasks", "kill", "--signal=KILL", id)
		a.awaitField(t, "pod/"+leader.pod, ".status.initContainerStatuses[0].lastState.terminated.exitCode", "137")
		a.awaitNewTerm(t, leader)
	})
}
