package doctor

import (
	"context"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// etcdStatuses holds the response of each address that has answered a status request.
type etcdStatuses map[string]*clientv3.StatusResponse

// queryStatuses sends a status request to all addresses concurrently.
func queryStatuses(ctx context.Context, client *clientv3.Client, addresses []string, timeout time.Duration) etcdStatuses {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	statuses := etcdStatuses{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, address := range addresses {
		wg.Go(func() {
			if status, err := client.Status(ctx, address); err == nil {
				mu.Lock()
				defer mu.Unlock()
				statuses[address] = status
			}
		})
	}
	wg.Wait()
	return statuses
}

// isUp reports whether a member has responded at any address.
func (s etcdStatuses) isUp(member uint64) bool {
	for _, status := range s {
		if status.Header.MemberId == member {
			return true
		}
	}
	return false
}

// silent returns those of the addresses that have not responded.
func (s etcdStatuses) silent(addresses []string) []string {
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool { return s[address] != nil })
}

// leaderless returns the sorted addresses whose member knows no raft leader.
func (s etcdStatuses) leaderless() (addresses []string) {
	for address, status := range s {
		if status.Leader == 0 {
			addresses = append(addresses, address)
		}
	}
	slices.Sort(addresses)
	return addresses
}
