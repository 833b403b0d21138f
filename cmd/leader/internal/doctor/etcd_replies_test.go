package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"example.com/leaderelection/internal/testkit/must"
)

// strictMember responds as a member of etcd 3.6.5 does to a user without the root role.
type strictMember struct {
	etcdserverpb.UnimplementedClusterServer
	etcdserverpb.UnimplementedMaintenanceServer

	id       uint64
	all      []*etcdserverpb.Member
	isDown   bool
	isCutOff bool
	listErr  error
}

func (m *strictMember) Status(context.Context, *etcdserverpb.StatusRequest) (*etcdserverpb.StatusResponse, error) {
	return nil, rpctypes.ErrGRPCPermissionDenied
}

func (m *strictMember) MemberList(ctx context.Context, _ *etcdserverpb.MemberListRequest) (*etcdserverpb.MemberListResponse, error) {
	if m.isCutOff && len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)) > 0 {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	return &etcdserverpb.MemberListResponse{Header: &etcdserverpb.ResponseHeader{MemberId: m.id}, Members: m.all}, m.listErr
}

// startStrictMembers starts three members, of which the last is like third, and returns their addresses.
func startStrictMembers(t *testing.T, third strictMember) (addresses []string) {
	t.Helper()
	members := []*strictMember{{}, {}, &third}
	listeners := make([]net.Listener, len(members))
	all := make([]*etcdserverpb.Member, len(members))
	for i, member := range members {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must.Succeed(t, err)
		t.Cleanup(func() { _ = listener.Close() })
		listeners[i] = listener
		addresses = append(addresses, listener.Addr().String())
		member.id = uint64(i + 1)
		member.all = all
		all[i] = &etcdserverpb.Member{ID: member.id, Name: fmt.Sprint("m", i+1), ClientURLs: []string{"http://" + addresses[i]}}
	}
	all[2].IsLearner = errors.Is(third.listErr, rpctypes.ErrGRPCNotSupportedForLearner)
	for i, member := range members {
		if member.isDown {
			continue
		}
		server := grpc.NewServer()
		etcdserverpb.RegisterClusterServer(server, member)
		etcdserverpb.RegisterMaintenanceServer(server, member)
		go func() { _ = server.Serve(listeners[i]) }()
		t.Cleanup(server.Stop)
	}
	return addresses
}

func TestEtcdThatDeniesStatusRequests(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		third  strictMember
		status Status
		want   string // THIRD stands for the third member's address
	}{
		"healthy": {status: OK, want: "3 of 3 members are responding"},
		"a member is down": {
			third:  strictMember{isDown: true},
			status: Warn,
			want: `an etcd member is down: 2 of 3 members are responding; no response from "m3" at http://THIRD. ` +
				"If one more fails, no leader can be elected; " +
				"these addresses in the URL do not respond, so instances cannot switch to them: THIRD",
		},
		"a member is cut off": {
			third:  strictMember{isCutOff: true},
			status: Warn,
			want:   "3 of 3 members are responding; these etcd members have no raft leader, so they are probably cut off: THIRD",
		},
		"a learner": {
			third:  strictMember{listErr: rpctypes.ErrGRPCNotSupportedForLearner},
			status: OK,
			want:   "2 of 2 members are responding",
		},
		"a member denies the list too": {
			third:  strictMember{listErr: rpctypes.ErrGRPCPermissionDenied},
			status: Warn,
			want:   "could not determine whether all members are up: etcdserver: permission denied",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addresses := startStrictMembers(t, test.third)
			client, err := clientv3.New(clientv3.Config{Endpoints: addresses, Logger: zap.NewNop()})
			must.Succeed(t, err)
			defer func() { _ = client.Close() }()
			first, err := client.Dial(addresses[0]) // otherwise any member could get the first request
			must.Succeed(t, err)
			defer func() { _ = first.Close() }()
			client.Cluster = clientv3.NewClusterFromClusterClient(etcdserverpb.NewClusterClient(first), client)

			want := strings.ReplaceAll(test.want, "THIRD", addresses[2])
			var r Result
			// A silent address costs the whole timeout, so only a busy machine gets a long one.
			for timeout := 200 * time.Millisecond; r.Found != want && timeout < 20*time.Second; timeout *= 4 {
				r = Result{Status: OK}
				judgeMembers(&r, listMembers(t.Context(), client, timeout))
			}
			if r.Status != test.status || r.Found != want {
				t.Errorf("got %s: %s\nwant %s: %s", r.Status, r.Found, test.status, want)
			}
		})
	}
}
