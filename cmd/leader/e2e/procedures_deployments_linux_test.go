package e2e

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
)

// This file installs Redis in each topology, with an application and without elections, and then
// adds the manual's users.

// A redisDeployment is a Redis topology that has the manual's users, and whose default user is off.
type redisDeployment struct {
	url         string // for the user elector
	nodes       []*redistest.Server
	application application
	restart     func() // with Sentinel, it also fails over
}

const sentinelPassword = "only-for-sentinels"

var sentinelAndCluster = map[string]func(*testing.T) redisDeployment{
	"Sentinel": deploySentinel,
	"Cluster":  deployCluster,
}

// useDeployment is like use, but also makes the procedure end with a restart of the store.
func (f *fleet) useDeployment(d redisDeployment) {
	f.use(d.url)
	f.application = d.application
	f.restartStore = d.restart
}

// installRedis starts a server as it was installed, and an application that uses it.
func installRedis(t *testing.T, extras ...redistest.Option) (*redistest.Server, application) {
	t.Helper()
	server := redistest.Start(t, append(extras, redistest.AsInstalled)...)
	return server, startRedisApplication(t, &redis.UniversalOptions{Addrs: []string{server.Addr()}}, server)
}

// installSentinels is like installRedis for a primary, two replicas and their sentinels. The
// sentinels keep a short failover-timeout, or a split vote would delay a test by six minutes.
func installSentinels(t *testing.T, extras ...redistest.Option) (*redistest.Sentinels, application) {
	t.Helper()
	s := redistest.StartSentinels(t, 2, append(extras, redistest.AsInstalled)...)
	s.DownAfter = 30 * time.Second // Redis's default
	s.SetDownAfter(s.DownAfter)
	s.RestartMonitors()
	options := &redis.UniversalOptions{MasterName: s.Options().MasterName, Addrs: s.Options().SentinelAddrs}
	return s, startRedisApplication(t, options, s.Servers...)
}

// installCluster is like installRedis for three shards.
func installCluster(t *testing.T, replicas int) (*redistest.Cluster, application) {
	t.Helper()
	cluster := redistest.StartCluster(t, 3, replicas, redistest.AsInstalled)
	return cluster, startRedisApplication(t, &redis.UniversalOptions{Addrs: cluster.Options().Addrs}, cluster.Nodes()...)
}

func deployOneRedis(t *testing.T) redisDeployment {
	t.Helper()
	server, app := installRedis(t)
	addRedisUsers(t, server)
	redisusers.TurnOffDefault(t, server)
	return redisDeployment{
		url:         redisURL(server.Addr()),
		nodes:       []*redistest.Server{server},
		application: app,
		restart:     server.RestartCleanly,
	}
}

func deploySentinel(t *testing.T) redisDeployment {
	t.Helper()
	s, app := installSentinels(t)
	url := addSentinelUsers(t, s)
	redisusers.TurnOffDefaultUnderSentinels(t, s)
	return redisDeployment{
		url:         url,
		nodes:       s.Servers,
		application: app,
		restart: func() {
			s.AwaitHealth()
			redisusers.ReplacePrimary(s)
			s.Primary().RestartCleanly()
		},
	}
}

// addSentinelUsers creates the users on the data nodes and the sentinels, and returns elector's URL.
func addSentinelUsers(t *testing.T, s *redistest.Sentinels) string {
	t.Helper()
	addRedisUsers(t, s.Servers...)
	redisusers.CreateOnSentinels(t, s, "elector", sentinelPassword)
	const sentinelLogin = "?sentinel_username=elector&sentinel_password=" + sentinelPassword
	return byName(sentinelURL("redis+sentinel", loginOf("elector")+"@", s)) + sentinelLogin
}

func deployCluster(t *testing.T) redisDeployment {
	t.Helper()
	cluster, app := installCluster(t, 0)
	addClusterUsers(t, cluster)
	redisusers.TurnOffDefault(t, cluster.Nodes()...)
	return redisDeployment{
		url:         byName(clusterURL("redis+cluster", loginOf("elector")+"@", cluster)),
		nodes:       cluster.Nodes(),
		application: app,
		restart:     func() { restartRunning(cluster.Nodes()) },
	}
}

func addClusterUsers(t *testing.T, cluster *redistest.Cluster) {
	t.Helper()
	addRedisUsers(t, cluster.Nodes()...)
	for _, role := range []string{"elector", "operator", "viewer"} {
		redisusers.Change(t, redisusers.Addition(t, role, role, "+cluster"), cluster.Nodes()...)
	}
}

// restartRunning restarts the servers that are running, one at a time.
func restartRunning(servers []*redistest.Server) {
	for _, server := range servers {
		if !server.HasEnded() {
			server.RestartCleanly()
		}
	}
}
