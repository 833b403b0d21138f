package rueidisstore_test

import (
	"testing"

	"github.com/redis/rueidis"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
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
