package etcdstore

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"example.com/leaderelection/register"
)

// presentFor is how long a dead candidate counts as present.
const presentFor = 10 * time.Second

var errWatchEnded = errors.New("etcd has ended the watch")

// Stream is as register.Streamer says. Of a vacancy all are told.
func (e *etcd) Stream(ctx context.Context, key, id string, begun func(), saw func(register.Entry)) error {
	stream := e.stream.Load()
	ctx = metadata.AppendToOutgoingContext(ctx, "stream", strconv.FormatInt(stream, 10))
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	changes := e.client.Watch(ctx, recordOf(key), clientv3.WithCreatedNotify())
	if first := <-changes; !first.Created {
		if first.Err() != nil {
			e.stream.CompareAndSwap(stream, stream+1)
		}
		return classify(key, cmp.Or(first.Err(), errWatchEnded))
	}
	alive, leave, err := e.enter(ctx, key, id) // only now: it writes, and a watch may be refused again and again
	defer leave()
	if err != nil {
		return classify(key, err)
	}
	begun()
	for {
		select {
		case _, ok := <-alive:
			if !ok {
				return errWatchEnded
			}
		case reply, ok := <-changes:
			if !ok {
				return errWatchEnded
			}
			for _, event := range reply.Events {
				if event.Type == clientv3.EventTypeDelete {
					saw(register.Entry{})
				} else if entry, last, err := entryOf(key, identity{reply.Header.ClusterId, reply.Header.RaftTerm}, event.Kv.Value); err == nil && (last.Concerns(id) || last.Dates(id)) {
					saw(entry)
				}
			}
		}
	}
}

// enter writes that a candidate is there, for as long as alive is open. Onlookers are not
// counted.
func (e *etcd) enter(ctx context.Context, key, id string) (alive <-chan *clientv3.LeaseKeepAliveResponse, leave func(), err error) {
	if id == "" {
		return nil, func() {}, nil
	}
	lease, err := e.client.Grant(ctx, int64(presentFor/time.Second))
	if err != nil {
		return nil, func() {}, err
	}
	leave = func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_, _ = e.client.Revoke(ctx, lease.ID) // else it ends by itself
	}
	if _, err = e.client.Put(ctx, candidatesOf(key)+id, "", clientv3.WithLease(lease.ID)); err == nil {
		alive, err = e.client.KeepAlive(ctx, lease.ID)
	}
	return alive, leave, err
}

// Hears is as register.Streamer says.
func (e *etcd) Hears(ctx context.Context, key, id string) (bool, error) {
	reply, err := e.client.Get(clientv3.WithRequireLeader(ctx), candidatesOf(key)+id, clientv3.WithCountOnly())
	if err != nil {
		return false, classify(key, err)
	}
	return reply.Count > 0, nil
}
