package doctor

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// etcdReply is what the server at one address has said about itself.
type etcdReply struct {
	responded    bool
	member       uint64 // 0 if the server did not name itself
	isLeaderless bool   // it knows no raft leader
	denial       error  // set if a voting member rejected the request
}

// etcdReplies holds the reply of each address that has responded.
type etcdReplies map[string]etcdReply

// askAddresses asks all addresses concurrently which etcd member is serving them.
func askAddresses(ctx context.Context, client *clientv3.Client, addresses []string, timeout time.Duration) etcdReplies {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all := askAll(addresses, func(address string) etcdReply { return askAddress(ctx, client, address) })
	replies := etcdReplies{}
	for i, reply := range all {
		if reply.responded {
			replies[addresses[i]] = reply
		}
	}
	return replies
}

// askAddress requests the member list, whose header names the member that sent it. A status request
// would not do, because some releases of etcd, such as 3.6.5, permit it only to the root role.
func askAddress(ctx context.Context, client *clientv3.Client, address string) (reply etcdReply) {
	conn, err := client.Dial(address)
	if err != nil {
		return etcdReply{}
	}
	defer func() { _ = conn.Close() }()
	// A learner (a member that does not vote) rejects the request. The client would retry until the
	// timeout, although it has no other address to try, so cancel the request at that rejection.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopAtLearner := grpc.OnFinish(func(err error) {
		if errors.Is(rpctypes.Error(err), errLearner) {
			cancel(errLearner)
		}
	})
	cluster := etcdserverpb.NewClusterClient(conn)
	ask := func(ctx context.Context) (member uint64, _ error) {
		list, err := cluster.MemberList(ctx, new(etcdserverpb.MemberListRequest), grpc.WaitForReady(true), stopAtLearner)
		return list.GetHeader().GetMemberId(), rpctypes.Error(err)
	}
	reply.member, err = ask(clientv3.WithRequireLeader(ctx))
	if isLeaderless(err) {
		reply.isLeaderless = true
		reply.member, err = ask(ctx)
	}
	if errors.Is(context.Cause(ctx), errLearner) { // a learner does not vote, so its ID is not needed
		reply.responded = true
		return reply
	}
	if _, isRejected := errors.AsType[rpctypes.EtcdError](err); isRejected {
		reply.denial = err
	}
	reply.responded = err == nil || reply.denial != nil || reply.isLeaderless
	return reply
}

var errLearner = rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner)

// isUp reports whether a member has responded at any address.
func (r etcdReplies) isUp(member uint64) bool {
	for _, reply := range r {
		if reply.member == member {
			return true
		}
	}
	return false
}

// denial returns the error of an address that has denied the request, or nil if none has.
func (r etcdReplies) denial() error {
	for _, reply := range r {
		if reply.denial != nil {
			return reply.denial
		}
	}
	return nil
}

// silent returns those of the addresses that have not responded.
func (r etcdReplies) silent(addresses []string) []string {
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool {
		_, responded := r[address]
		return responded
	})
}

// leaderless returns the sorted addresses whose member knows no raft leader.
func (r etcdReplies) leaderless() (addresses []string) {
	for address, reply := range r {
		if reply.isLeaderless {
			addresses = append(addresses, address)
		}
	}
	slices.Sort(addresses)
	return addresses
}
