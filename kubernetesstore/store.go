// Package kubernetesstore keeps elections in Leases of Kubernetes, so that `kubectl get lease`
// shows who leads.
//
// It takes turns with the electors of client-go (k8s.io/client-go/tools/leaderelection) on one
// Lease: a program can move to this library replica by replica.
//
//	clientset, err := kubernetes.NewForConfig(config)
//	...
//	store := kubernetesstore.New(clientset.CoordinationV1().Leases(namespace))
//
// Set QPS to -1 in the clientset's config. Otherwise renewals wait for its rate limit of 5 requests
// a second, which a few dozen shards exceed even on a separate clientset. The role needs get, update
// and watch on the Lease, and create unless the Lease exists: see deploy/kubernetes/lease.yaml.
//
// Kubernetes has no clock that can be asked. So each process counts for itself how long a lease
// lasts, from when it first saw it. A new process waits for a whole LockTTL before it takes
// over from a leader that has died. See the project's docs/kubernetes-leases.md.
package kubernetesstore

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"

	coordination "k8s.io/api/coordination/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// Store keeps elections in the Leases of one namespace. It is safe for concurrent use.
type Store struct {
	*base
	kubernetes *kubernetes
}

// base is embedded for its methods, and no field for others.
type base = register.Store

// Leases is what a Store needs of a client. clientset.CoordinationV1().Leases(namespace) is one.
type Leases interface {
	Get(ctx context.Context, name string, options meta.GetOptions) (*coordination.Lease, error)
	Create(ctx context.Context, lease *coordination.Lease, options meta.CreateOptions) (*coordination.Lease, error)
	Update(ctx context.Context, lease *coordination.Lease, options meta.UpdateOptions) (*coordination.Lease, error)
	List(ctx context.Context, options meta.ListOptions) (*coordination.LeaseList, error)
	Watch(ctx context.Context, options meta.ListOptions) (watch.Interface, error)
}

// New makes a Store.
func New(leases Leases) *Store {
	k := newKubernetes(leases)
	return &Store{register.New(k), k}
}

// Elections returns the names of all elections there are, sorted: those of their Leases, which
// will do for Config.RedisKeyName, too. It needs the permission to list Leases.
func (s *Store) Elections(ctx context.Context) ([]string, error) {
	return register.Elections(ctx, s.kubernetes)
}

// Locate is as register.Locator says. A cluster tells no name, but no two Leases have the same UID.
func (*kubernetes) Locate(e register.Entry) (at contract.Location) {
	if seen, ok := e.Source.(found); ok && seen.lease != nil {
		at = contract.Location{Server: string(seen.lease.UID), Database: seen.lease.Namespace}
	}
	return at
}

// LeaseName returns the name of an election's Lease. It is the election's own name
// (Config.RedisKeyName) where Kubernetes takes that. Else it is made of it, and ends with a
// checksum: "team:jobs" is kept in "team-jobs-HASH".
func LeaseName(election string) string {
	if len(election) <= longestName && validName.MatchString(election) {
		return election
	}
	sum := sha256.Sum256([]byte(election))
	readable := strings.Trim(invalid.ReplaceAllString(strings.ToLower(election), "-"), "-")
	return strings.TrimLeft(readable[:min(len(readable), longestName/2)]+"-", "-") + hex.EncodeToString(sum[:8])
}

// A Lease is named as a DNS subdomain.
const longestName = 253

var (
	validName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)
	invalid   = regexp.MustCompile(`[^a-z0-9]+`)
)
