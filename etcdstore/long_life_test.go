//go:build linux || darwin

package etcdstore

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestKeepsWhatIsNeeded(t *testing.T) {
	t.Parallel()
	client := connect(t, servertest.StartEtcd(t, 1).Endpoints())
	all := func() []*mvccpb.KeyValue {
		found, err := client.Get(t.Context(), Prefix, clientv3.WithPrefix())
		must.Succeed(t, err)
		return found.Kvs
	}
	age := func(by time.Duration) {
		for _, kv := range all() {
			_, err := client.Delete(t.Context(), string(kv.Key))
			must.Succeed(t, err)
			value := storecases.Older(olderKey(string(kv.Value), by), by) // the value of a mark is a key
			_, err = client.Put(t.Context(), olderKey(string(kv.Key), by), value)
			must.Succeed(t, err)
		}
	}
	keys := func() (names []string) {
		for _, kv := range all() {
			names = append(names, string(kv.Key))
		}
		return names
	}
	storecases.KeepsWhatIsNeeded(t, storecases.AgingDatabase{Register: &etcd{client: client}, Age: age, Names: keys})
}

var microsInKey = regexp.MustCompile(`/\d{20}`)

// olderKey moves the times in an event's key back.
func olderKey(key string, by time.Duration) string {
	return microsInKey.ReplaceAllStringFunc(key, func(found string) string {
		micros, _ := strconv.ParseInt(found[1:], 10, 64)
		return fmt.Sprintf("/%020d", micros-by.Microseconds())
	})
}
