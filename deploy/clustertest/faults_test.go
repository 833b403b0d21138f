package clustertest

import (
	"fmt"
	"testing"
	"time"
)

// lockTTL is the default lease duration, which all manifests use.
const lockTTL = 10 * time.Second

// propagation is ample time for a change of a Service's endpoints to reach kube-proxy. Checking for
// work any sooner could succeed through the old endpoints.
const propagation = 5 * time.Second

// rollout is the fault that every manifest is tested with.
func (a app) rollout(t *testing.T, leader step) {
	a.kubectl(t, "rollout", "restart", a.kind+"/"+a.name)
	a.kubectl(t, "rollout", "status", a.kind+"/"+a.name)
	a.awaitNewTerm(t, leader)
}

// separate moves the follower to another node if it shares the leader's. The manifests only prefer
// to spread their replicas, but a drill that disrupts the leader's node needs a follower elsewhere.
func (a app) separate(t *testing.T, leader step) node {
	t.Helper()
	shared := a.nodeOf(t, leader.pod)
	uncordon := shared.cordon(t)
	a.kubectl(t, "delete", "pods", "--selector", "app.kubernetes.io/name="+a.name,
		"--field-selector", fmt.Sprintf("spec.nodeName=%s,metadata.name!=%s", shared, leader.pod))
	a.settle(t)
	uncordon()
	return shared
}

// stopKubelet freezes the kubelet of the leader's node until Kubernetes has marked the leader's pod
// as not ready. The work must continue, because the pod itself is healthy.
func (a app) stopKubelet(t *testing.T, leader step) {
	resume := a.separate(t, leader).freeze(t, "kubelet")
	a.awaitField(t, "pod/"+leader.pod, `.status.conditions[?(@.type=="Ready")].status`, "False")
	time.Sleep(propagation)
	a.awaitWorker(t)
	resume()
}

// orphan force-deletes the leader's pod while its kubelet is frozen, so that its containers keep
// running until resume is called.
func (a app) orphan(t *testing.T, leader step) (resume func()) {
	t.Helper()
	stopped := a.separate(t, leader)
	stopped.cordon(t)
	resume = stopped.freeze(t, "kubelet")
	a.kubectl(t, "delete", "pod", leader.pod, "--force", "--grace-period=0")
	return resume
}

// freezeAPIServer is an outage that outlasts the lease. The leader must stop working during it.
func (a app) freezeAPIServer(t *testing.T, leader step) {
	resume := cluster.controlPlane.freeze(t, "kube-apiserver")
	expired := time.Now().Add(lockTTL)
	time.Sleep(2 * lockTTL)
	steps := a.timelines(t)[a.name]
	resume()
	if late := steps[len(steps)-1].at.Sub(expired); late > 0 {
		t.Errorf("the work continued for %v after the lease had expired", late)
	}
	a.awaitNewTerm(t, leader)
}
