//go:build linux || darwin

package etcdstore

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestLocationIdentifiesTheCluster(t *testing.T) {
	t.Parallel()
	locationOfNewCluster := func(members int) contract.Location {
		endpoints := servertest.StartEtcd(t, members).Endpoints()
		return storecases.SameLocation(t, New(connect(t, endpoints[:1])), New(connect(t, endpoints[members-1:])), "reports")
	}
	if one, other := locationOfNewCluster(3), locationOfNewCluster(1); one == other {
		t.Errorf("got location %+v for two different clusters, want different locations", one)
	}
}
