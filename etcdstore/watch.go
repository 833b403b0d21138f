package etcdstore

import (
	"context"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"example.com/leaderelection/register"
)

const (
	presentFor = 10 * time.Second // how long a dead candidate counts as present
	again      = time.Second      // the pause after a watch broke
)

// Watch is as register.Watcher says. Of a vacancy all are told.
func (e *etcd) Watch(ctx context.Context, key, id string, saw func(register.Entry)) {
	go func() {
		for ctx.Err() == nil {
			e.watch(ctx, key, id, saw) // the next one tells that something may have been missed
			select {
			case <-ctx.Done():
			case <-time.After(again):
			}
		}
	}()
}

func (e *etcd) watch(ctx context.Context, key, id string, saw func(register.Entry)) {
	stream := e.stream.Load()
	ctx = metadata.AppendToOutgoingContext(ctx, "stream", strconv.FormatInt(stream, 10))
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	changes := e.client.Watch(ctx, recordOf(key), clientv3.WithCreatedNotify())
	if first := <-changes; !first.Created {
		if first.Err() != nil {
			e.stream.CompareAndSwap(stream, stream+1)
		}
		return
	}
	alive, leave := e.enter(ctx, key, id) // only now: it writes, and a watch may be refused again and again
	defer leave()
	saw(register.Entry{})
	for {
		select {
		case _, ok := <-alive:
			if !ok {
				return
			}
		case reply, ok := <-changes:
			if !ok {
				return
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
func (e *etcd) enter(ctx context.Context, key, id string) (alive <-chan *clientv3.LeaseKeepAliveResponse, leave func()) {
	if id == "" {
		return nil, func() {}
	}
	closed := make(chan *clientv3.LeaseKeepAliveResponse)
	close(closed)
	lease, err := e.client.Grant(ctx, int64(presentFor/time.Second))
	if err != nil {
		return closed, func() {}
	}
	leave = func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), again)
		defer cancel()
		_, _ = e.client.Revoke(ctx, lease.ID) // else it ends by itself
	}
	if _, err = e.client.Put(ctx, candidatesOf(key)+id, "", clientv3.WithLease(lease.ID)); err == nil {
		alive, err = e.client.KeepAlive(ctx, lease.ID)
	}
	if err != nil {
		return closed, leave
	}
	return alive, leave
}

// Hears is as register.Watcher says.
func (e *etcd) Hears(ctx context.Context, key, id string) (bool, error) {
	reply, err := e.client.Get(clientv3.WithRequireLeader(ctx), candidatesOf(key)+id, clientv3.WithCountOnly())
	if err != nil {
		return false, classify(key, err)
	}
	return reply.Count > 0, nil
}
