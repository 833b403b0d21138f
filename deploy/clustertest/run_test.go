package clustertest

import "testing"

func TestRun(t *testing.T) {
	t.Parallel()
	a := app{namespace: newNamespace(t), manifest: "run.yaml", kind: "deployment", name: "consumer"}
	a.startRedis(t)
	a.apply(t, manifest(t, "run.yaml"))
	a.checkStatus(t, "consumer", "leader")
	a.drill(t, "rollout", a.rollout) // hangs unless followers, which run no command, pass the probes
	a.drill(t, "command crashed", func(t *testing.T, leader step) {
		a.inject(t, leader.pod, "crash")
		a.awaitNewTerm(t, leader)
		a.settle(t)
		if got := a.get(t, "pod/"+leader.pod, ".status.containerStatuses[0].restartCount"); got != "0" {
			t.Errorf("the container restarted %s times, want leader to stay a candidate", got)
		}
	})
}
