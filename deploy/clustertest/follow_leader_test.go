package clustertest

import (
	"testing"
	"time"
)

// The work of follow-leader.yaml is serving the requests that a client sends through the Service,
// so the time without a worker includes the time that the Service needs to follow the leader.
func deployFollowLeader(t *testing.T) app {
	t.Helper()
	a := app{namespace: newNamespace(t), manifest: "follow-leader.yaml", kind: "statefulset", name: "orders"}
	a.apply(t, manifest(t, "follow-leader.yaml"))
	a.settlePods(t) // the client's kubelet must know the Service before it sets the client's variables
	a.apply(t, readFile(t, "testdata/client.yaml"))
	return a
}

func TestFollowLeaderPodFaults(t *testing.T) {
	t.Parallel()
	a := deployFollowLeader(t)
	a.checkStatus(t, "leader", "leader")
	a.drill(t, "rollout", a.rollout)
	a.drill(t, "manifest applied again", func(t *testing.T, _ step) {
		a.apply(t, manifest(t, "follow-leader.yaml")) // resets the selector
		time.Sleep(propagation)
	})
	a.drill(t, "application unhealthy", func(t *testing.T, leader step) {
		// Unlike a single crash, which the kubelet may repair before the watchdog fires, this lasts
		// until the liveness probe has failed three times.
		a.inject(t, leader.pod, "unhealthy")
		a.awaitOtherPod(t, leader)
		a.awaitField(t, "pod/"+leader.pod, ".status.containerStatuses[0].restartCount", "1")
	})
	a.drill(t, "pod deleted, application slow to exit", func(t *testing.T, leader step) {
		a.inject(t, leader.pod, "slow-shutdown")
		a.kubectl(t, "delete", "pod", leader.pod, "--wait=false")
		a.awaitOtherPod(t, leader)
		if a.get(t, "pod/"+leader.pod, ".metadata.deletionTimestamp") == "" {
			t.Error("the other pod took over only after the old pod had gone, want a failover while it terminates")
		}
	})
}

func TestFollowLeaderNodeFaults(t *testing.T) {
	a := deployFollowLeader(t)
	a.drill(t, "API server frozen for 20 s", a.freezeAPIServer)
	a.drill(t, "kubelet stopped", a.stopKubelet)
	a.drill(t, "kubelet stopped, pod force-deleted", func(t *testing.T, leader step) {
		// The container outlives its pod, but its token is revoked, so it cannot renew the Lease.
		resume := a.orphan(t, leader)
		a.awaitNewTerm(t, leader)
		resume()
	})
}
