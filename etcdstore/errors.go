package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/dialerr"
	"example.com/leaderelection/internal/errkind"
)

// permanent are the answers that retrying can't mend (F18). After any other error the outcome
// is unknown.
var permanent = []struct {
	err             error
	problem, remedy string
}{
	{rpctypes.ErrPermissionDenied, "the etcd user lacks a permission", "have its role read and write the keys that begin with " + Prefix + ", as in docs/etcd.md"},
	{rpctypes.ErrUserEmpty, "etcd asks for a user", "set Username and Password in the client's Config, or a client certificate"},
	{rpctypes.ErrAuthFailed, "etcd refuses the user name or password", "set the right Username and Password in the client's Config"},
	{rpctypes.ErrAuthNotEnabled, "the client sends a password, but etcd's authentication is off", "leave Username and Password out of the client's Config, or run etcdctl auth enable"},
}

func classify(key string, err error) error {
	for _, h := range permanent {
		if errors.Is(err, h.err) {
			return &contract.ConfigurationError{Problem: h.problem, Remedy: h.remedy, Err: err}
		}
	}
	return fmt.Errorf("etcd: election %q: %w", key, err)
}

// byTLS is etcd's client.
var byTLS = dialerr.Client{
	Store:       "etcd",
	CAs:         "RootCAs in the TLS of the client's Config",
	Name:        "ServerName in the TLS of the client's Config",
	Certificate: "Certificates in the TLS of the client's Config",
	Plaintext:   "leave TLS out of the client's Config (etcd:// instead of etcds://)",
	Encrypted:   "set TLS in the client's Config (etcds:// instead of etcd://)",
	HungUp:      "etcd may expect TLS (etcds://), or a client certificate, or not speak TLS (etcd://)",
}

// connect returns why there is no connection, nil if there is one. By itself, etcd's client waits for one as
// long as a call may take, and says only in its own log why there is none.
func (e *etcd) connect(ctx context.Context) error {
	conn := e.client.ActiveConnection()
	if conn == nil || conn.GetState() == connectivity.Ready { // nil within an etcd
		return nil
	}
	if conn.GetState() == connectivity.Shutdown { // etcd's client would retry for seconds
		return errkind.ErrClientClosed
	}
	_, err := etcdserverpb.NewMaintenanceClient(conn).Status(ctx, new(etcdserverpb.StatusRequest), grpc.WaitForReady(false))
	if status.Code(err) != codes.Unavailable { // it has answered, or is silent
		return nil
	}
	conn.ResetConnectBackoff() // or the next calls would fail for seconds, whatever is there by then
	if e.cluster.Load() == 0 { // nothing has ever answered
		err = byTLS.Suspect(err)
	}
	return byTLS.Explain(err)
}

// asOne refuses an answer if the client's endpoints are members of different clusters. It asks them where an answer
// is of another cluster than the last one, or the first one knows of no record. Members that are silent, or have
// lost the others, don't count.
func (e *etcd) asOne(ctx context.Context, cluster uint64, forgotten bool) error {
	known := func() bool { return e.cluster.Load() == cluster || !forgotten && e.cluster.CompareAndSwap(0, cluster) }
	if known() {
		return nil
	}
	e.asking.Lock() // for all elections at once
	defer e.asking.Unlock()
	if known() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	endpoints := e.client.Endpoints()
	others := make(chan bool, len(endpoints))
	for _, endpoint := range endpoints {
		go func() {
			member, err := e.client.Status(ctx, endpoint)
			others <- err == nil && member.Leader != 0 && member.Header.ClusterId != cluster
		}()
	}
	for range endpoints {
		select {
		case <-ctx.Done(): // perhaps before a client with grpc.WithBlock has connected
		case another := <-others:
			if another {
				return &contract.ConfigurationError{
					Problem: "the client's endpoints are members of different clusters of etcd, which know nothing of each other",
					Remedy:  "leave only those of one cluster in the client's Endpoints: etcdctl member list names them",
				}
			}
		}
	}
	e.cluster.Store(cluster)
	return nil
}

// unreadable is for a key of etcd that somebody else has written.
func unreadable(key string, err error) error {
	return &contract.ConfigurationError{
		Problem: fmt.Sprintf("key %q does not hold what an election keeps there", key),
		Remedy:  "look what it is, and delete it", Err: err,
	}
}
