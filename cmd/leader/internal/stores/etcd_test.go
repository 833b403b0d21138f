//go:build unix

package stores

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/servertest"
)

func TestEtcdReauthenticatesAfterTokenIsRevoked(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	done := func(_ any, err error) { t.Helper(); must.Succeed(t, err) }
	endpoints := servertest.StartEtcd(t, 1).Endpoints()
	root, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Username: "root", Password: "secret"})
	must.Succeed(t, err)
	defer Disconnect(root)
	done(root.UserAdd(ctx, "root", "secret"))
	done(root.UserGrantRole(ctx, "root", "root"))
	done(root.AuthEnable(ctx))
	store, err := Location{URL: "etcd://root:secret@" + endpoints[0]}.Open()
	must.Succeed(t, err)
	defer store.Close()
	done(root.UserChangePassword(ctx, "root", "secret")) // revokes all tokens
	done(store.Inspect(ctx, "nightly", 0))
}
