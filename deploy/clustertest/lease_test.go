package clustertest

import (
	"errors"
	"testing"
	"time"
)

// onLease returns a manifest with the edits that the header of lease.yaml lists.
func onLease(t *testing.T, name string, moreEdits ...string) string {
	t.Helper()
	return manifest(t, name, append([]string{
		"      automountServiceAccountToken: false\n", `      serviceAccountName: scheduler
      automountServiceAccountToken: true
`,
		`            - name: REDIS_URL
              valueFrom: {secretKeyRef: {name: redis, key: url}}
`, `            - {name: LEADER_STORE, value: "kubernetes://"}
            - {name: HTTP2_READ_IDLE_TIMEOUT_SECONDS, value: "2"}
            - {name: HTTP2_PING_TIMEOUT_SECONDS, value: "2"}
`}, moreEdits...)...)
}

func deployOnLease(t *testing.T) app {
	t.Helper()
	a := app{namespace: newNamespace(t), manifest: "lease.yaml", kind: "deployment", name: "scheduler"}
	a.apply(t, manifest(t, "lease.yaml"))
	a.apply(t, onLease(t, "embedded.yaml"))
	return a
}

func TestLease(t *testing.T) {
	t.Parallel()
	a := deployOnLease(t)
	a.checkStatus(t, "scheduler", "leader")
	a.drill(t, "rollout", a.rollout)
	a.drill(t, "Lease deleted and applied again", func(t *testing.T, _ step) {
		a.kubectl(t, "delete", "lease", "scheduler")
		a.apply(t, manifest(t, "lease.yaml"))
		time.Sleep(lockTTL + lockTTL/2) // until the old lease and the quarantine have both ended
	})
}

func TestLeaseWithSidecar(t *testing.T) {
	t.Parallel()
	a := app{namespace: newNamespace(t), manifest: "lease.yaml with sidecar.yaml", kind: "deployment", name: "reports"}
	a.apply(t, manifest(t, "lease.yaml", "name: scheduler # the election's name", "name: reports", "[scheduler]", "[reports]"))
	a.apply(t, onLease(t, "sidecar.yaml"))
	a.checkStatus(t, "leader", "/leader")
	a.drill(t, "rollout", a.rollout)
}

func TestLeaseWithoutAPIServer(t *testing.T) {
	a := deployOnLease(t)
	a.drill(t, "API server frozen for 20 s", a.freezeAPIServer)
}

func TestFlowSchema(t *testing.T) {
	t.Parallel()
	a := deployOnLease(t)
	prioritized := func() float64 {
		return apiServerMetric(t, "apiserver_flowcontrol_dispatched_requests_total",
			`flow_schema="scheduler-lease"`, `priority_level="leader-election"`)
	}
	before := prioritized()
	a.apply(t, manifest(t, "flowschema.yaml", "default", string(a.namespace)))
	t.Cleanup(func() { a.kubectl(t, "delete", "flowschema", "scheduler-lease") })
	a.settle(t)
	eventually(t, func() error {
		if prioritized() <= before {
			return errors.New("the API server has handled no request at the priority level leader-election")
		}
		return nil
	})
}
