package doctor

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/intervals"
	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/redisstore"
)

// target is the store that is checked, and what more than one check needs to know.
type target struct {
	Options
	store Store
	own   string // the name of the election that things are tried on

	inspection  contract.Inspection // the latest
	inspectErr  error
	inspectedAt time.Time // by the clock of this machine
	played      rehearsal
	obstacle    cause // zero unless the server keeps everyone from being elected: see obstacles.go
	degraded    cause // zero unless a member of etcd is down

	// The rest is of Redis only.
	names  redisregister.Names
	evicts bool  // it has done so while the doctor looked
	full   cause // zero unless it is at maxmemory
	twin   cause // zero unless another database has a leader under this name

	node *redis.Client        // the server that has the election's keys
	to   net.Addr             // where a connection to it leads
	tls  *tls.ConnectionState // of that; nil without TLS

	info        map[string]string
	infoErr     error
	infoAt      time.Time
	settings    map[string]string // of redis.conf
	settingsErr error
	retractErr  error
	readings    []reading // of its clock
	timeErr     error     // of the last one
}

func newTarget(p Options) *target {
	if p.Client == nil {
		p.patience = cmp.Or(p.patience, stores.Timeout)
		return &target{Options: p, own: ownElection}
	}
	e := &target{Options: p, store: redisstore.New(p.Client), names: redisregister.NamesOf(p.Config.RedisKeyName)}
	e.patience = cmp.Or(p.patience, 2*time.Second)
	e.own = e.names.Events + ":doctor-" + strings.ToLower(rand.Text()[:8])
	return e
}

// gather asks what several checks want to know. What fails, they say.
func (e *target) gather(ctx context.Context) {
	text, err := e.node.Info(ctx).Result()
	e.info, e.infoErr, e.infoAt = fieldsOf(text), err, time.Now()
	e.settings = make(map[string]string)
	for _, pattern := range []string{"save", "min-replicas-*", "cluster-*"} {
		found, err := e.node.ConfigGet(ctx, pattern).Result()
		maps.Copy(e.settings, found)
		e.settingsErr = cmp.Or(e.settingsErr, err)
	}
	e.inspect(ctx)
	// The script that shows who leads is executed on its real key, on behalf of a term that there never is: that
	// changes nothing.
	me := contract.Candidate{Key: e.Config.RedisKeyName, InfoKey: e.Config.RedisInfoKeyName, ID: e.Config.InstanceID, TTL: e.Config.LockTTL}
	e.retractErr = e.store.Retract(ctx, contract.Lease{Candidate: me, Term: -1})
}

func (e *target) margin() time.Duration { return intervals.Margin(e.Config.LockTTL) }
func (e *target) heartbeat() time.Duration {
	return intervals.Heartbeat(e.Config.HeartbeatInterval, e.Config.LockTTL, e.margin())
}

// dial makes a connection as the client does, and closes it.
func (e *target) dial(ctx context.Context) error {
	options := e.node.Options()
	conn, err := options.Dialer(ctx, options.Network, options.Addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	e.to = conn.RemoteAddr()
	if encrypted, ok := conn.(*tls.Conn); ok {
		state := encrypted.ConnectionState()
		e.tls = &state
	}
	return nil
}

// user is who the client is to Redis.
func (e *target) user() string { return cmp.Or(e.node.Options().Username, "default") }

func (e *target) isCluster() bool {
	_, ok := e.Client.(*redis.ClusterClient)
	return ok
}

// setting is a directive of redis.conf.
func (e *target) setting(name string) (string, error) {
	value, told := e.settings[name]
	if told {
		return value, nil
	}
	return "", cmp.Or(e.settingsErr, fmt.Errorf("CONFIG GET %s shows nothing", name))
}

// fieldsOf reads what INFO and its like answer.
func fieldsOf(text string) map[string]string {
	fields := make(map[string]string)
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields
}

// reason is why something failed, in few words and without what Redis quotes.
func reason(err error) string {
	configuration, ok := errors.AsType[*leaderelection.ConfigurationError](err)
	if !ok && saysOfRedis(err) {
		err = redisregister.Classify(err)
		configuration, ok = errors.AsType[*leaderelection.ConfigurationError](err)
	}
	switch known := refusalOf(err); {
	case known != nil:
		brief, _, _ := strings.Cut(known.why, ". ")
		return brief
	case ok && configuration.Err != nil && lacking.MatchString(configuration.Err.Error()): // which names the command, if anything does
		return configuration.Err.Error()
	case ok:
		return configuration.Problem
	case isLate(err):
		return "no answer in time"
	default:
		return err.Error()
	}
}

// saysOfRedis tells what Redis has answered from what happened to a connection.
func saysOfRedis(err error) bool {
	var answer redis.Error
	return errors.As(err, &answer) && !errors.Is(err, redis.Nil)
}
