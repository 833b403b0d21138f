// Package stores opens the store that a URL names: Redis, PostgreSQL, MySQL, etcd or Kubernetes.
package stores

import (
	"context"
	"errors"
	"io"
	"regexp"
	"strings"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/redisstore"
)

// Timeout is how long a store may take to answer a question.
const Timeout = 5 * time.Second

// Location is where the elections are, and how to get there.
type Location struct {
	URL         string
	Credentials *Credentials // nil if the login in URL never changes
	TLS         TLSFiles
	ReplicaAcks int           // how many replicas of Redis must have a lease
	TTL         time.Duration // of the leases of an instance that takes part; 0 for questions
}

// Store is an open store. The caller closes it.
type Store struct {
	store
	Close func()
}

type store interface {
	contract.Store
	Elections(context.Context) ([]string, error)
}

// Elections returns the names of all elections. Only a search through Redis may take longer than Timeout:
// there, go-redis limits each step.
func (s Store) Elections(ctx context.Context) ([]string, error) {
	if _, isRedis := s.store.(*redisstore.Store); !isRedis {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, Timeout)
		defer cancel()
	}
	return s.store.Elections(ctx)
}

// Open connects to the store.
func (l Location) Open() (Store, error) {
	if open := l.opener(); open != nil {
		if l.ReplicaAcks > 0 {
			return Store{}, errors.New("--replica-acks is for Redis only")
		}
		return open(l)
	}
	if l.URL != "" && !redisScheme.MatchString(l.URL) {
		return Store{}, errScheme
	}
	client, err := l.OpenRedis()
	if err != nil {
		return Store{}, err
	}
	return Store{redisstore.New(client, redisstore.WithReplicaAcks(l.ReplicaAcks)), func() { Disconnect(client) }}, nil
}

// redisScheme begins the URLs that lead to Redis.
var redisScheme = regexp.MustCompile(`(?i)^(rediss?([+-](sentinel|cluster))?|unix)://`)

// openers are those of the stores other than Redis, by how a URL begins.
var openers = map[string]func(Location) (Store, error){
	"postgres": openPostgres, "postgresql": openPostgres,
	"mysql": openMySQL, "mariadb": openMySQL,
	"etcd": openEtcd, "etcds": openEtcd,
	"kubernetes": openKubernetes,
}

// opener returns what opens a store other than Redis, nil for Redis.
func (l Location) opener() func(Location) (Store, error) {
	scheme, _, _ := strings.Cut(l.URL, "://")
	return openers[strings.ToLower(scheme)]
}

// ListsCandidates reports whether the store knows who takes part beside the leader. A Lease has no room for that.
func (l Location) ListsCandidates() bool {
	return !strings.HasPrefix(strings.ToLower(l.URL), "kubernetes://")
}

// Name is the URL without what may be secret. The URL must be valid, so that no password has a ? in it.
func (l Location) Name() string {
	_, name, _ := strings.Cut(l.URL, "://")
	name, _, _ = strings.Cut(name, "?")
	return name[strings.LastIndex(name, "@")+1:]
}

// Disconnect closes the client of a program that is about to end. If a sentinel doesn't answer any more,
// go-redis waits for some ten seconds when it closes: Disconnect waits for one.
func Disconnect(client io.Closer) {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_ = client.Close()
	}()
	select {
	case <-closed:
	case <-time.After(time.Second):
	}
}
