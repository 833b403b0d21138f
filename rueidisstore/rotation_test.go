package rueidisstore_test

import (
	"testing"

	"github.com/redis/rueidis"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/rueidisstore"
)

func TestRotationToANewUser(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	rotation := &storecases.Rotation{
		AddUser:    func(user, password string) { server.PermitUser(user, "on", ">"+password, "~*", "&*", "+@all") },
		RemoveUser: func(user string) { must.Succeed(t, server.Client(t).Do(t.Context(), "ACL", "DELUSER", user).Err()) },
	}
	currentLogin = rotation.Login
	rotation.Run(t, func() contract.Store {
		client, err := newRueidis(rueidis.ClientOption{InitAddress: []string{server.Addr()}})
		must.Succeed(t, err)
		t.Cleanup(client.Close)
		return rueidisstore.New(client)
	})
}

func TestRotationOfTheSentinelsLogin(t *testing.T) {
	t.Parallel()
	rotation := redisusers.NewSentinelRotation(t, "+role")
	rotation.Run(t, func() contract.Store {
		sentinels := rotation.Sentinels.Options()
		options := rueidis.ClientOption{
			InitAddress: sentinels.SentinelAddrs,
			Sentinel:    rueidis.SentinelOption{MasterSet: sentinels.MasterName},
		}
		client, err := newSentinelClient(options, rotation.Login, rotation.SentinelLogin)
		must.Succeed(t, err)
		t.Cleanup(client.Close)
		return rueidisstore.New(client)
	})
}

// By default, rueidis sends CLIENT TRACKING even to sentinels. With SendToReplicas, it also asks
// them for the replicas. It does both before NewClient returns.
func TestDocumentedSentinelUserSuitsAnExistingClient(t *testing.T) {
	t.Parallel()
	s := redistest.StartSentinels(t, 1)
	redisusers.CreateOnSentinels(t, s, "elector", "secret")
	await.Success(t, "a client that reads from replicas", func() error {
		client, err := rueidis.NewClient(rueidis.ClientOption{
			InitAddress:    s.Options().SentinelAddrs,
			Sentinel:       rueidis.SentinelOption{MasterSet: s.Options().MasterName, Username: "elector", Password: "secret"},
			SendToReplicas: func(command rueidis.Completed) bool { return command.IsReadOnly() },
		})
		if err == nil {
			client.Close()
		}
		return err
	})
}
