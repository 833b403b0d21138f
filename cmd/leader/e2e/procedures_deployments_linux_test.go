package e2e

import (
	"testing"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
)

// A redisDeployment is a Redis topology that has the manual's users, and whose default user is off.
type redisDeployment struct {
	url     string // for the user elector
	nodes   []*redistest.Server
	restart func() // or fail over, with Sentinel
}

const sentinelPassword = "only-for-sentinels"

var sentinelAndCluster = map[string]func(*testing.T) redisDeployment{
	"Sentinel": deploySentinel,
	"Cluster":  deployCluster,
}

// useDeployment is like use, but also makes the procedure end with a restart of the store.
func (f *fleet) useDeployment(d redisDeployment) {
	f.use(d.url)
	f.restartStore = d.restart
}

func deployOneRedis(t *testing.T) redisDeployment {
	t.Helper()
	server := redistest.Start(t, redisusers.WithAdmin, redistest.WithAOF())
	addRedisUsers(t, server)
	redisusers.TurnOffDefault(t, server)
	return redisDeployment{
		url:     redisURL(server.Addr()),
		nodes:   []*redistest.Server{server},
		restart: server.RestartKeepingData,
	}
}

func deploySentinel(t *testing.T) redisDeployment {
	t.Helper()
	return deployOnSentinels(t, redisusers.StartSentinels(t, 2))
}

func deployOnSentinels(t *testing.T, s *redistest.Sentinels) redisDeployment {
	t.Helper()
	addRedisUsers(t, s.Servers...)
	redisusers.CreateOnSentinels(t, s, "elector", sentinelPassword)
	const sentinelLogin = "?sentinel_username=elector&sentinel_password=" + sentinelPassword
	return redisDeployment{
		url:     byName(sentinelURL("redis+sentinel", loginOf("elector")+"@", s)) + sentinelLogin,
		nodes:   s.Servers,
		restart: func() { redisusers.ReplacePrimary(s) },
	}
}

func deployCluster(t *testing.T) redisDeployment {
	t.Helper()
	outlastStalls := redistest.WithConfig("cluster-node-timeout", "15000")
	return deployOnCluster(t, redistest.StartCluster(t, 3, 0, redisusers.WithAdmin, redistest.WithAOF(), outlastStalls))
}

func deployOnCluster(t *testing.T, cluster *redistest.Cluster) redisDeployment {
	t.Helper()
	nodes := cluster.Nodes()
	addRedisUsers(t, nodes...)
	for _, role := range []string{"elector", "operator", "viewer"} {
		redisusers.Change(t, redisusers.Addition(t, role, role, "+cluster"), nodes...)
	}
	redisusers.TurnOffDefault(t, nodes...)
	return redisDeployment{
		url:   byName(clusterURL("redis+cluster", loginOf("elector")+"@", cluster)),
		nodes: nodes,
		restart: func() {
			for _, node := range nodes {
				node.RestartKeepingData()
			}
		},
	}
}
