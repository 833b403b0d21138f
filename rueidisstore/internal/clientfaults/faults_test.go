//go:build linux || darwin

package clientfaults

import (
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/servertest"
)

// A fault is one row of the comparison.
type fault struct {
	name   string
	inject func(*deployment)
	tls    bool
	acks   int // for WithReplicaAcks

	// ignoreReplicas turns off the checks of the primary for all clients. Plain Sentinel clients never
	// have those checks, so a fault that fails them would not compare the clients' settings.
	ignoreReplicas bool

	// prepare, if it is not nil, runs once there are leaders. Its effects are not measured.
	prepare func(*deployment)

	// lateFollowers starts the followers after the fault, so that they never see the old primary.
	lateFollowers bool

	// mustSurvive requires the recommended clients to keep their terms, even if the plain ones do not.
	mustSurvive bool
}

var faults = []fault{
	{name: "replies-0.7s", inject: func(d *deployment) { slowDown(d.front, 700*time.Millisecond) }},
	{name: "slowing-to-1.5s", mustSurvive: true, inject: slowDownGradually},
	// So sudden a delay can look like a frozen primary, whose check then outlasts the lease.
	{name: "replies-2s", ignoreReplicas: true, inject: func(d *deployment) { slowDown(d.front, 2*time.Second) }},
	{name: "replica-400ms", acks: 1, inject: func(d *deployment) { slowDown(d.replication, 400*time.Millisecond) }},
	{name: "stall-4s", inject: stall},
	{name: "dead-pool", mustSurvive: true, prepare: growPools, inject: func(d *deployment) { d.front.SilenceOpen() }},
	{name: "tls-150ms", tls: true, inject: onAllProxies(func(p *servertest.Proxy) {
		reset(p)
		slowDown(p, 150*time.Millisecond)
	})},
	{name: "silent-connections", inject: onAllProxies((*servertest.Proxy).SilenceOpen)},
	{name: "reset-connections", inject: onAllProxies(reset)},
	{name: "planned-failover", lateFollowers: true, inject: func(d *deployment) { d.failOver() }},
	{name: "killed-primary", inject: func(d *deployment) {
		d.primary.Kill()
		d.awaitSuccessor()
	}},
	{name: "silent-machine", inject: func(d *deployment) {
		d.freezeMachine()
		d.awaitSuccessor()
	}},
}

func stall(d *deployment) {
	d.front.BlackHole()
	time.Sleep(4 * time.Second)
	d.front.Restore()
}

// growPools makes the leaders resend their renewals on additional connections. One stall is not
// enough, because a renewal that is sent near its end is not resent.
func growPools(d *deployment) {
	for range 4 {
		time.Sleep(3750 * time.Millisecond) // shifts each stall against the heartbeats
		stall(d)
	}
}

func slowDown(p *servertest.Proxy, roundTrip time.Duration) { p.Delay(roundTrip / 2) }

func slowDownGradually(d *deployment) {
	slowDown(d.front, time.Second)
	time.Sleep(2 * leaderelection.DefaultHeartbeatInterval)
	slowDown(d.front, 1500*time.Millisecond)
}

func reset(p *servertest.Proxy) {
	p.Cut()
	p.Restore()
}

func onAllProxies(inject func(*servertest.Proxy)) func(*deployment) {
	return func(d *deployment) {
		inject(d.front)
		for _, proxy := range d.others {
			inject(proxy)
		}
	}
}
