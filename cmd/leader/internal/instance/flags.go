package instance

import (
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/logs"
	"example.com/leaderelection/cmd/leader/internal/settings"
	"example.com/leaderelection/cmd/leader/internal/stores"
)

// Flags are the flags of the commands that join an election.
type Flags struct {
	store    stores.Location
	config   leaderelection.Config
	listen   string
	address  string
	priority int
	preempt  bool
	quiet    bool
	verbose  bool
}

// AddTo adds the flags to cmd. defaultListen is the default of --listen; "" means no HTTP endpoint.
func (f *Flags) AddTo(cmd *cobra.Command, defaultListen string) {
	f.AddElectionTo(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.config.InstanceID, "id", "", "`NAME` of this instance (default: hostname and a random suffix)")
	for _, name := range []string{"key", "id"} {
		_ = flags.SetAnnotation(name, settings.OfItsOwn, []string{"true"})
	}
	flags.StringVar(&f.address, "address", "", "`URL` where others reach this instance while it leads: status and /leader tell them")
	flags.IntVar(&f.priority, "priority", 0, "when nobody leads, the candidate with the highest priority wins; -1000 to 1000")
	flags.BoolVar(&f.preempt, "preempt", false, "ask a leader with a lower --priority to step down")
	flags.IntVar(&f.store.ReplicaAcks, "replica-acks", 0, "lead only while `N` replicas of Redis have the lease, so that a partition can't make two leaders")
	flags.StringVar(&f.listen, "listen", defaultListen, "`ADDRESS` where HTTP tells whether this instance leads: /leader, /livez, /readyz, /events, /metrics")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "log warnings and errors only")
	flags.BoolVarP(&f.verbose, "verbose", "v", false, "log everything")
	settings.AddLogFormat(cmd)
	cmd.MarkFlagsMutuallyExclusive("quiet", "verbose")
}

// AddElectionTo adds the flags that name the election, and set its times.
func (f *Flags) AddElectionTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	settings.AddStoreFlags(cmd, &f.store)
	settings.AddKeyFlag(cmd, &f.config.RedisKeyName, &f.store)
	flags.StringVar(&f.config.RedisInfoKeyName, "info-key", "", "`KEY` that shows the leader (default: --key and \":info\", or "+leaderelection.DefaultRedisInfoKeyName+" for the default one)")
	flags.DurationVar(&f.config.LockTTL, "ttl", leaderelection.DefaultLockTTL, "how long a lease lasts: after a crash, another instance takes over when it ends")
	flags.DurationVar(&f.config.HeartbeatInterval, "heartbeat", 0, "how often the leader renews its lease (default 3s, or 3/10 of a shorter --ttl)")
	flags.DurationVar(&f.config.RetryInterval, "retry", 0, "longest pause between two attempts to lead (default 2s, or 1/5 of a shorter --ttl)")
}

// Complete checks the flags, and fills in what depends on others.
func (f *Flags) Complete() error {
	config := &f.config
	if config.LockTTL < leaderelection.MinLockTTL {
		return fmt.Errorf("--ttl %v: use at least %v", config.LockTTL, leaderelection.MinLockTTL)
	}
	f.store.TTL = config.LockTTL
	if f.priority < -1000 || f.priority > 1000 {
		return fmt.Errorf("--priority %d: use a number from -1000 to 1000", f.priority)
	}
	if f.store.ReplicaAcks < 0 {
		return fmt.Errorf("--replica-acks %d: use a number from 0", f.store.ReplicaAcks)
	}
	if config.HeartbeatInterval >= config.LockTTL {
		return fmt.Errorf("--heartbeat %v: use less than --ttl, which is %v", config.HeartbeatInterval, config.LockTTL)
	}
	if config.RedisInfoKeyName == "" && config.RedisKeyName != leaderelection.DefaultRedisKeyName {
		config.RedisInfoKeyName = config.RedisKeyName + ":info"
	}
	// With a short TTL, the defaults keep their proportion to it.
	if config.HeartbeatInterval == 0 {
		config.HeartbeatInterval = min(leaderelection.DefaultHeartbeatInterval, config.LockTTL*3/10)
	}
	if config.RetryInterval == 0 {
		config.RetryInterval = min(leaderelection.DefaultRetryInterval, config.LockTTL/5)
	}
	return nil
}

// Store returns the location of the store.
func (f *Flags) Store() stores.Location { return f.store }

// Config returns the configuration of the election. It is complete after [Flags.Complete].
func (f *Flags) Config() leaderelection.Config { return f.config }

// Listens reports whether the instance has an HTTP endpoint.
func (f *Flags) Listens() bool { return f.listen != "" }

// Quiet reports whether --quiet was given.
func (f *Flags) Quiet() bool { return f.quiet }

// LogLevel returns the level of the log. Buffered output defaults to warnings, because cron's mail
// should contain only the job's output and what went wrong.
func (f *Flags) LogLevel(output *logs.Output) slog.Level {
	switch {
	case f.verbose:
		return slog.LevelDebug
	case f.quiet, output.IsBuffered():
		return slog.LevelWarn
	default:
		return slog.LevelInfo
	}
}
