//go:build unix

package stores

import (
	"context"
	"net"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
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

// slowLogin is an etcd that requires a login and is too busy to check a password.
type slowLogin struct {
	etcdserverpb.UnimplementedAuthServer
	etcdserverpb.UnimplementedKVServer
	testEnded <-chan struct{}
}

func (s *slowLogin) Authenticate(context.Context, *etcdserverpb.AuthenticateRequest) (*etcdserverpb.AuthenticateResponse, error) {
	<-s.testEnded
	return nil, context.Canceled
}

func (*slowLogin) Range(context.Context, *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	return nil, rpctypes.ErrGRPCUserEmpty
}

func TestSlowEtcdLoginIsATimeout(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	server, etcd := grpc.NewServer(), &slowLogin{testEnded: t.Context().Done()}
	etcdserverpb.RegisterAuthServer(server, etcd)
	etcdserverpb.RegisterKVServer(server, etcd)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)

	_, err = Location{URL: "etcd://alice:secret@" + listener.Addr().String()}.Open()
	if KindOf(err) != errkind.Timeout {
		t.Errorf("got %v, want a timeout", err)
	}
}
