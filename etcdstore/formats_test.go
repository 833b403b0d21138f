//go:build linux || darwin

package etcdstore

import (
	"fmt"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/leaderelection/internal/testkit/formats"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

func TestStoredFormats(t *testing.T) {
	t.Parallel()
	formats.Election(t, "etcd.txt", func(t *testing.T) formats.Server {
		client := connect(t, servertest.StartEtcd(t, 1).Endpoints())
		save := func() []byte { // a key and its value on each line
			found, err := client.Get(t.Context(), Prefix, clientv3.WithPrefix())
			must.Succeed(t, err)
			var lines strings.Builder
			for _, kv := range found.Kvs {
				fmt.Fprintf(&lines, "%s %s\n", kv.Key, kv.Value)
			}
			return []byte(lines.String())
		}
		load := func(text []byte) {
			for line := range strings.Lines(string(text)) {
				key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
				if !strings.HasPrefix(key, markKey("")) { // a mark is a key, not JSON
					formats.Rewrite(t, []byte(value), kindOf(key))
				}
				_, err := client.Put(t.Context(), key, value)
				must.Succeed(t, err)
			}
		}
		return formats.Server{Store: New(client), Save: save, Load: load}
	})
}

// kindOf returns a new value of the type that is stored under key.
func kindOf(key string) any {
	if strings.HasPrefix(key, recordPrefix) {
		return new(value)
	}
	return new(storedEvent)
}
