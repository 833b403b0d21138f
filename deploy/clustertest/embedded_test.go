package clustertest

import (
	"testing"
	"time"
)

// lastExit selects why the previous instance of a pod's first container terminated.
const lastExit = ".status.containerStatuses[0].lastState.terminated"

func deployEmbedded(t *testing.T) app {
	t.Helper()
	a := app{namespace: newNamespace(t), manifest: "embedded.yaml", kind: "deployment", name: "scheduler"}
	a.startRedis(t)
	a.apply(t, manifest(t, "embedded.yaml"))
	return a
}

func TestEmbeddedPodFaults(t *testing.T) {
	t.Parallel()
	a := deployEmbedded(t)
	a.checkStatus(t, "scheduler", "leader")
	a.drill(t, "rollout", a.rollout)
	a.drill(t, "pod deleted", func(t *testing.T, leader step) {
		a.kubectl(t, "delete", "pod", leader.pod)
		a.awaitOtherPod(t, leader)
	})
	a.drill(t, "pod force-deleted", func(t *testing.T, leader step) {
		a.kubectl(t, "delete", "pod", leader.pod, "--force", "--grace-period=0")
		a.awaitOtherPod(t, leader)
	})
	a.drill(t, "OOM kill", func(t *testing.T, leader step) {
		a.inject(t, leader.pod, "oom")
		// The exit code is that of SIGKILL. The runtime does not always get to record OOMKilled.
		a.awaitField(t, "pod/"+leader.pod, lastExit+".exitCode", "137")
		a.awaitNewTerm(t, leader)
	})
	a.drill(t, "liveness kill", func(t *testing.T, leader step) {
		a.inject(t, leader.pod, "unhealthy")
		a.awaitField(t, "pod/"+leader.pod, lastExit+".reason", "Completed")
		a.awaitNewTerm(t, leader)
	})
	a.drill(t, "Redis restarted without its data", func(t *testing.T, _ step) {
		a.kubectl(t, "delete", "pod", "--selector=app=redis")
		a.kubectl(t, "rollout", "status", "deployment/redis")
		time.Sleep(lockTTL + lockTTL/2) // until the old lease and the quarantine have both ended
	})
}

func TestEmbeddedNodeFaults(t *testing.T) {
	a := deployEmbedded(t)
	a.drill(t, "node cut off", func(t *testing.T, leader step) {
		reconnect := a.separate(t, leader).cutOff(t)
		a.awaitOtherPod(t, leader)
		time.Sleep(lockTTL / 2) // an old leader that kept working would now overlap
		reconnect()
	})
	a.drill(t, "kubelet stopped", a.stopKubelet)
	a.drill(t, "kubelet stopped, pod force-deleted, step-down", func(t *testing.T, leader step) {
		// The container outlives its pod and keeps renewing its lease in Redis. The runbook's remedy
		// is a step-down from another pod.
		resume := a.orphan(t, leader)
		a.settle(t)
		a.kubectl(t, "exec", "deployment/scheduler", "--", "leader", "step-down")
		a.awaitOtherPod(t, leader)
		resume()
	})
	a.drill(t, "node drained", func(t *testing.T, leader step) {
		drained := a.nodeOf(t, leader.pod)
		drained.cordon(t)
		a.kubectl(t, "drain", string(drained), "--pod-selector=app.kubernetes.io/name=scheduler")
		a.awaitOtherPod(t, leader)
	})
}
