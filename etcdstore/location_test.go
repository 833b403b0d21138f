package etcdstore

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestLocationIsTheCluster(t *testing.T) {
	t.Parallel()
	at := func(members int) contract.Location {
		endpoints := servertest.StartEtcd(t, members).Endpoints()
		return storecases.SameLocation(t, New(connect(t, endpoints[:1])), New(connect(t, endpoints[members-1:])), "reports")
	}
	if one, other := at(3), at(1); one == other {
		t.Errorf("two clusters are both %+v", one)
	}
}
