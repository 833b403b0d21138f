//go:build linux || darwin

package etcdstore_test

import (
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/etcdstore"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestRotationToANewUser(t *testing.T) {
	t.Parallel()
	endpoints := servertest.StartEtcd(t, 1).Endpoints()
	connectAs := func(user, password string) *clientv3.Client {
		client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Username: user, Password: password})
		must.Succeed(t, err)
		t.Cleanup(func() { _ = client.Close() })
		return client
	}
	done := func(_ any, err error) { t.Helper(); must.Succeed(t, err) }
	anonymous := connectAs("", "")
	done(anonymous.UserAdd(t.Context(), "root", "secret"))
	done(anonymous.UserGrantRole(t.Context(), "root", "root"))
	done(anonymous.RoleAdd(t.Context(), "elector"))
	done(anonymous.RoleGrantPermission(t.Context(), "elector", "leaderelection/", clientv3.GetPrefixRangeEnd("leaderelection/"), clientv3.PermissionType(clientv3.PermReadWrite)))
	done(anonymous.AuthEnable(t.Context()))
	root := connectAs("root", "secret")
	rotation := &storecases.Rotation{
		AddUser: func(user, password string) {
			done(root.UserAdd(t.Context(), user, password))
			done(root.UserGrantRole(t.Context(), user, "elector"))
		},
		RemoveUser: func(user string) { done(root.UserDelete(t.Context(), user)) },
	}
	currentLogin = rotation.Login
	rotation.Run(t, func() contract.Store {
		user, password, _ := currentLogin(t.Context())
		client := connectAs(user, password)
		client.Auth = anonymous.Auth // as the example advises for etcd 3.4.23
		useCurrentLogin(client)
		return etcdstore.New(client)
	})
}
