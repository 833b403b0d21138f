//go:build unix

package stores

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/testkit/await"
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

func TestEtcdCandidateLogsInAfterAnOutage(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	done := func(_ any, err error) { t.Helper(); must.Succeed(t, err) }
	etcd := servertest.StartEtcd(t, 1)
	root, err := clientv3.New(clientv3.Config{Endpoints: etcd.Endpoints()})
	must.Succeed(t, err)
	defer Disconnect(root)
	done(root.UserAdd(ctx, "root", "secret"))
	done(root.UserGrantRole(ctx, "root", "root"))
	done(root.AuthEnable(ctx))
	open := func(password string) (inspect func() error) {
		store, err := Location{URL: "etcd://root:" + password + "@" + etcd.Endpoints()[0], TTL: time.Minute}.Open()
		must.Succeed(t, err)
		t.Cleanup(store.Close)
		return func() error {
			_, err := store.Inspect(ctx, "nightly", 0)
			return err
		}
	}

	etcd.Members[0].Pause()
	right := open("secret")
	etcd.Members[0].Resume()
	await.Success(t, "a query after etcd was frozen", right)

	etcd.Kill()
	right, wrong := open("secret"), open("wrong")
	if err := right(); KindOf(err) != errkind.ConnectionRefused {
		t.Errorf("got %v while etcd is down, want a refused connection", err)
	}
	etcd.Start()
	await.Success(t, "a query after etcd was down", right)
	await.Success(t, "the rejection of the wrong password", func() error {
		if err := wrong(); KindOf(err) != errkind.Login {
			return errors.Join(errors.New("the login was not rejected"), err)
		}
		return nil
	})
}

// slowLogin is an etcd that requires a login and is too busy to check a password.
type slowLogin struct {
	etcdserverpb.UnimplementedAuthServer
	testEnded <-chan struct{}
}

func (s *slowLogin) Authenticate(context.Context, *etcdserverpb.AuthenticateRequest) (*etcdserverpb.AuthenticateResponse, error) {
	<-s.testEnded
	return nil, context.Canceled
}

func TestSlowEtcdLoginIsATimeout(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	server, etcd := grpc.NewServer(), &slowLogin{testEnded: t.Context().Done()}
	etcdserverpb.RegisterAuthServer(server, etcd)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)

	_, err = Location{URL: "etcd://alice:secret@" + listener.Addr().String()}.Open()
	if KindOf(err) != errkind.Timeout {
		t.Errorf("got %v, want a timeout", err)
	}
}
