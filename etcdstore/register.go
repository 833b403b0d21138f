package etcdstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/leaderelection/register"
)

// Prefix is what all keys begin with. The election's name is in them, escaped as in a URL.
const Prefix = "leaderelection/"

const records = Prefix + "record/"

func recordOf(key string) string     { return records + url.PathEscape(key) }
func candidatesOf(key string) string { return Prefix + "candidate/" + url.PathEscape(key) + "/" }
func historyOf(key string) string    { return Prefix + "history/" + url.PathEscape(key) + "/" }

// etcd is a register.Register, and its Streamer and Bookkeeper.
type etcd struct {
	client  *clientv3.Client
	cluster atomic.Uint64 // that has answered last; see asOne
	asking  sync.Mutex    // whether all endpoints are of that

	// stream is the number of the gRPC stream that new watches share. etcd checks a watch by the
	// token with which its stream was opened. Once that has ended, it refuses all new ones there.
	stream atomic.Int64
}

// value is what an election's record holds: the last change, with a random Version. So a Swap
// that comes late meets another one, also after a backup was restored.
type value struct {
	register.Change
	identity // of the etcd in which the last Stamped change was written
}

// Load is as register.Register says.
func (e *etcd) Load(ctx context.Context, key string, _ register.Asker) (register.Entry, error) {
	return e.commit(ctx, key, e.client.Txn(clientv3.WithRequireLeader(ctx)).Then(look(key)...))
}

// Swap is as register.Register says.
func (e *etcd) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	expected, seen, before := parse(change.Version)
	unchanged := clientv3.Compare(clientv3.Value(recordOf(key)), "=", seen)
	if seen == "" {
		unchanged = clientv3.Compare(clientv3.CreateRevision(recordOf(key)), "=", 0)
	}
	next := value{change, before.identity}
	if change.Stamped {
		next.identity = expected
	}
	next.Version = rand.Text()
	text, err := register.Marshal(next)
	if err != nil {
		return register.Entry{}, false, fmt.Errorf("etcd: election %q: %w", key, err)
	}
	record := clientv3.OpPut(recordOf(key), string(text))
	if change.Forgets && change.Keep == 0 {
		text, record = nil, clientv3.OpDelete(recordOf(key))
	}
	write := append(note(key, change), record)
	if change.Forgets {
		write = append(write, clientv3.OpDelete(historyOf(key), clientv3.WithPrefix()))
	}
	write = append(write, look(key)...)
	now, err := e.commit(ctx, key, e.client.Txn(clientv3.WithRequireLeader(ctx)).If(unchanged).Then(write...).Else(look(key)...))
	if err != nil {
		return register.Entry{}, false, err
	}
	// Who sent it twice is refused the second time, because of the first (F07).
	at, found, _ := parse(now.Version)
	swapped := found == string(text)
	// A transaction can't compare etcd's identity. If that has changed, the record has kept the earlier one
	// and is under suspicion. But nobody may lead by what was decided without knowing that.
	switch {
	case at == expected || !change.Leads || now.Claim != change.Claim:
		return now, swapped, nil
	case before.Claim == change.Claim: // a renewal is decided again, at once
		return now, false, nil
	default:
		return register.Entry{}, false, fmt.Errorf("etcd: election %q: etcd has changed its own leader or was restored, and may have forgotten a lease", key)
	}
}

// look reads the record, and counts the candidates.
func look(key string) []clientv3.Op {
	return []clientv3.Op{
		clientv3.OpGet(recordOf(key)),
		clientv3.OpGet(candidatesOf(key), clientv3.WithPrefix(), clientv3.WithCountOnly()),
	}
}

// commit returns what a transaction sees that ends with look.
func (e *etcd) commit(ctx context.Context, key string, txn clientv3.Txn) (register.Entry, error) {
	reply, err := e.send(ctx, txn)
	if err != nil {
		return register.Entry{}, classify(key, err)
	}
	looked := reply.Responses[len(reply.Responses)-2:]
	var text []byte
	if found := looked[0].GetResponseRange().Kvs; len(found) > 0 {
		if text = found[0].Value; len(text) == 0 { // entryOf would report that the key does not exist
			return register.Entry{}, unreadable(recordOf(key), errors.New("its value is empty"))
		}
	}
	entry, last, err := entryOf(key, identityOf(reply.Header), text)
	if err == nil {
		err = e.asOne(ctx, reply.Header.ClusterId, last.Cluster != reply.Header.ClusterId)
	}
	entry.Candidates = int(looked[1].GetResponseRange().Count)
	return entry, err
}

// send commits a transaction that requires a leader. A member that is cut off from the others
// refuses it at once and has done nothing: the next try goes to another one. Without the
// requirement, that member would keep it for 7 s. The pauses are for a client that is still
// connecting to the others, and for members that are just electing a leader.
func (e *etcd) send(ctx context.Context, txn clientv3.Txn) (*clientv3.TxnResponse, error) {
	if err := e.connect(ctx); err != nil {
		return nil, err
	}
	reply, err := txn.Commit()
	for pause := time.Millisecond; pause < 200*time.Millisecond && errors.Is(err, rpctypes.ErrNoLeader); pause *= 2 {
		time.Sleep(pause)
		reply, err = txn.Commit()
	}
	return reply, err
}

// entryOf knows no age, since etcd has no clock. Where there is no record, somebody may have
// deleted one: nothing else removes them.
func entryOf(key string, at identity, text []byte) (e register.Entry, last value, err error) {
	e.Version = at.version(text)
	e.Age = -1
	if len(text) == 0 {
		return e, last, nil
	}
	if err := register.Unmarshal(text, &last); err != nil {
		return register.Entry{}, value{}, unreadable(recordOf(key), err)
	}
	if at.remembers(last.identity) {
		e.Memory = register.Forever
	}
	e.Record = last.Record
	return e, last, nil
}
