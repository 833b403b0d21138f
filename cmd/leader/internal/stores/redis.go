package stores

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/dialerr"
)

// Settings of go-redis that a URL may replace. docs/redis.md has the reasons.
const (
	// A client that tries a silent sentinel for longer than dialling may take never asks another one.
	sentinelReadTimeout = 500 * time.Millisecond

	// A machine that has vanished must not take the time for the next one: a sentinel or a Cluster node.
	dialTimeout = time.Second

	// An election sends another request if one isn't answered, so this one may wait.
	slowestAnswer = 30 * time.Second

	// go-redis would dial five times, with pauses in between. With a short --ttl, no time would be left to
	// tell why it fails. The election tries again anyway.
	dialerRetries = 1
)

// OpenRedis returns a client for a store that must be Redis. The caller closes it.
func (l Location) OpenRedis() (redis.UniversalClient, error) {
	if l.opener() != nil {
		return nil, errors.New("this is for Redis only: for another store, leader status tells what is wrong")
	}
	client, err := l.redisClient()
	if errors.Is(err, errRedisURL) {
		err = fmt.Errorf("--store: %w", err)
	}
	return client, err
}

// Redis returns a client for a URL that is not from --store. The caller closes it.
func Redis(url string) (redis.UniversalClient, error) { return Location{URL: url}.redisClient() }

// redisClient asks nothing of the server yet.
func (l Location) redisClient() (redis.UniversalClient, error) {
	if l.URL == "" {
		return nil, errNoStore
	}
	kind, address, err := parseURL(l.withCurrentLogin(l.URL))
	if err != nil {
		return nil, errRedisURL
	}
	if err := l.checkPasswordFile(); err != nil {
		return nil, err
	}
	switch kind {
	case sentinel:
		options, err := l.sentinelOptions(address)
		if err != nil {
			return nil, err
		}
		return redis.NewFailoverClient(options), nil
	case cluster:
		return l.clusterClient(address)
	default:
		return l.serverClient(address)
	}
}

// Without ContextTimeoutEnabled, go-redis would let a call on a black-holed connection (F04) hang past its
// deadline, and keep the connection.

func (l Location) serverClient(address string) (redis.UniversalClient, error) {
	options, err := redis.ParseURL(address)
	if err != nil || options.PoolSize < 0 {
		return nil, errRedisURL
	}
	options.CredentialsProvider = l.login
	options.Username, options.Password = l.login() // the doctor reads them
	options.ContextTimeoutEnabled = true
	options.DialerRetries = dialerRetries
	options.DialTimeout = cmp.Or(options.DialTimeout, Timeout)
	if l.TTL > 0 {
		// If the address now leads to another server, the leader must get there before that elects another.
		options.ConnMaxLifetime = cmp.Or(options.ConnMaxLifetime, l.TTL/2)
		options.DisableIdentity = true // saves a round trip for each connection
		options.ReadTimeout = cmp.Or(options.ReadTimeout, slowestAnswer)
	}
	options.Dialer, err = l.TLS.dialer(options.DialTimeout, options.TLSConfig)
	if err != nil {
		return nil, err
	}
	return redis.NewClient(options), nil
}

func (l Location) clusterClient(address string) (redis.UniversalClient, error) {
	options, err := redis.ParseClusterURL(address)
	if err != nil || options.PoolSize < 0 {
		return nil, errRedisURL
	}
	options.CredentialsProvider = l.login
	options.Username, options.Password = l.login() // the doctor reads them
	options.ContextTimeoutEnabled = true
	options.DialerRetries = cmp.Or(options.DialerRetries, dialerRetries)
	options.DialTimeout = cmp.Or(options.DialTimeout, dialTimeout)
	options.Dialer, err = l.TLS.dialer(options.DialTimeout, eachByItsName(options.TLSConfig))
	if err != nil {
		return nil, err
	}
	return redis.NewClusterClient(options), nil
}

func (l Location) sentinelOptions(address string) (*redis.FailoverOptions, error) {
	options, err := redis.ParseFailoverURL(address)
	asksReplicas := err == nil && (options.RouteByLatency || options.RouteRandomly || options.ReplicaOnly) // they refuse elections
	if err != nil || asksReplicas || options.PoolSize < 0 {
		return nil, errRedisURL
	}
	options.CredentialsProvider = l.login          // for Redis only: go-redis has no such hook for the sentinels
	options.Username, options.Password = l.login() // the doctor reads them
	options.ContextTimeoutEnabled = true
	options.ReadTimeout = cmp.Or(options.ReadTimeout, sentinelReadTimeout)
	options.DialerRetries = cmp.Or(options.DialerRetries, dialerRetries)
	// options.DialTimeout is for all attempts together, so a shorter one wouldn't help.
	options.Dialer, err = l.TLS.dialer(cmp.Or(options.DialTimeout, dialTimeout), eachByItsName(options.TLSConfig))
	return options, err
}

// Sentinels is how to ask the sentinels that name the server, nil if there are none.
func (l Location) Sentinels() *redis.FailoverOptions {
	kind, address, err := parseURL(l.withCurrentLogin(l.URL))
	if err != nil || kind != sentinel || l.checkPasswordFile() != nil {
		return nil
	}
	options, err := l.sentinelOptions(address)
	if err != nil {
		return nil // OpenRedis returns the error
	}
	return options
}

// eachByItsName expects the certificate of each server to be for the host that was dialled. go-redis
// expects all certificates to be for the first host.
func eachByItsName(config *tls.Config) *tls.Config {
	if config != nil {
		config.ServerName = ""
	}
	return config
}

// dialer is that of go-redis, which would keep one config for all connections.
func (f TLSFiles) dialer(timeout time.Duration, config *tls.Config) (func(context.Context, string, string) (net.Conn, error), error) {
	if err := f.apply(config); err != nil {
		return nil, err
	}
	current := f.renewed(config)
	server := dialerr.Server{Name: "Redis", TLS: config != nil}
	dial := server.By(redis.NewDialer(&redis.Options{DialTimeout: timeout}))
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		plain, err := dial(ctx, network, address)
		config := current()
		if err != nil || config == nil {
			return plain, err
		}
		if config.ServerName == "" {
			config = config.Clone()
			config.ServerName, _, _ = net.SplitHostPort(address)
		}
		encrypted := tls.Client(plain, config)
		if err := encrypted.HandshakeContext(ctx); err != nil {
			_ = plain.Close()
			return nil, err
		}
		return encrypted, nil
	}, nil
}
