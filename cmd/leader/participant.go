package main

import (
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/logs"
	"example.com/leaderelection/cmd/leader/internal/stores"
)

// logFormatFlag is known to the root command, which sets the style of the log.
const logFormatFlag = "log-format"

// participant has the flags of the commands that take part in an election.
type participant struct {
	from    stores.Location
	config  leaderelection.Config
	listen  string
	address string
	rank    int
	preempt bool
	quiet   bool
	verbose bool
}

func (p *participant) addTo(cmd *cobra.Command) {
	p.addElectionTo(cmd)
	flags := cmd.Flags()
	flags.StringVar(&p.config.InstanceID, "id", "", "`NAME` of this instance (default: hostname and a random suffix)")
	for _, name := range []string{"key", "id"} {
		_ = flags.SetAnnotation(name, ofItsOwn, []string{"true"})
	}
	flags.StringVar(&p.address, "address", "", "`URL` where others reach this instance while it leads: status and /leader tell them")
	flags.IntVar(&p.rank, "priority", 0, "when nobody leads, the candidate with the highest priority wins; -1000 to 1000")
	flags.BoolVar(&p.preempt, "preempt", false, "ask a leader with a lower --priority to step down")
	flags.IntVar(&p.from.ReplicaAcks, "replica-acks", 0, "lead only while `N` replicas of Redis have the lease, so that a partition can't make two leaders")
	flags.StringVar(&p.listen, "listen", "", "`ADDRESS` where HTTP tells whether this instance leads: /leader, /livez, /readyz, /events, /metrics")
	flags.BoolVarP(&p.quiet, "quiet", "q", false, "log warnings and errors only")
	flags.BoolVarP(&p.verbose, "verbose", "v", false, "log everything")
	addLogFormat(cmd)
	cmd.MarkFlagsMutuallyExclusive("quiet", "verbose")
}

// addLogFormat adds the flag that the root command looks at.
func addLogFormat(cmd *cobra.Command) {
	addChoice(cmd, new(string), logFormatFlag, "", "`FORMAT` of the log: text or json", "text", "json")
}

// addElectionTo adds the flags that name the election, and set its times.
func (p *participant) addElectionTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	addStoreFlags(cmd, &p.from)
	addKeyFlag(cmd, &p.config.RedisKeyName, &p.from)
	flags.StringVar(&p.config.RedisInfoKeyName, "info-key", "", "`KEY` that shows the leader (default: --key and \":info\", or "+leaderelection.DefaultRedisInfoKeyName+" for the default one)")
	flags.DurationVar(&p.config.LockTTL, "ttl", leaderelection.DefaultLockTTL, "how long a lease lasts: after a crash, another instance takes over when it ends")
	flags.DurationVar(&p.config.HeartbeatInterval, "heartbeat", 0, "how often the leader renews its lease (default 3s, or 3/10 of a shorter --ttl)")
	flags.DurationVar(&p.config.RetryInterval, "retry", 0, "longest pause between two attempts to lead (default 2s, or 1/5 of a shorter --ttl)")
}

// logger returns the log, which go-redis writes to as well. From now on, leader survives the end of the
// program that reads its log: a write just fails.
func (p *participant) logger() *slog.Logger {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // caught, not ignored: the command would inherit that
	log := logs.New(logs.Stderr(), logs.Current(), p.level())
	redis.SetLogger(redisLog{log})
	slog.SetDefault(log) // for packages that have no log of their own, such as stores
	return log
}

// sameSignal is how soon a signal may come again and mean the same. timeout(1) sends it to leader, and then to
// leader's process group, and so do other programs.
const sameSignal = 100 * time.Millisecond

// complete checks the flags, and fills in what depends on others.
func (p *participant) complete() error {
	config := &p.config
	if config.LockTTL < leaderelection.MinLockTTL {
		return fmt.Errorf("--ttl %v: use at least %v", config.LockTTL, leaderelection.MinLockTTL)
	}
	p.from.TTL = config.LockTTL
	if p.rank < -1000 || p.rank > 1000 {
		return fmt.Errorf("--priority %d: use a number from -1000 to 1000", p.rank)
	}
	if p.from.ReplicaAcks < 0 {
		return fmt.Errorf("--replica-acks %d: use a number from 0", p.from.ReplicaAcks)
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

// member is an instance that takes part, and who hears of what happens to it.
type member struct {
	election *leaderelection.Election
	key      string
	lease    *lease
	sidecar  *sidecar
	systemd  *systemd
	log      *slog.Logger
}

// startedUp is when a process has done what it does only at its start, as a rule.
const startedUp = time.Second

// takePart makes an election of what the flags say, and has do take part in it.
func (p *participant) takePart(lease *lease, do func(member) error, options ...leaderelection.Option) error {
	store, err := p.from.Open()
	if err != nil {
		return err
	}
	defer store.Close()
	log := p.logger()
	sidecar, err := p.sidecar(log)
	if err != nil {
		return err
	}
	defer sidecar.close()
	m := member{key: p.config.RedisKeyName, lease: lease, sidecar: sidecar, systemd: newSystemd(p.config, log), log: log}
	options = append(options, leaderelection.WithLogger(log), leaderelection.WithPriority(p.rank), leaderelection.WithAddress(p.address))
	for _, observer := range []leaderelection.Observer{m.lease, m.sidecar, m.systemd} {
		options = append(options, leaderelection.WithObserver(observer))
	}
	if p.preempt {
		options = append(options, leaderelection.WithPreemption())
	}
	if m.election, err = leaderelection.New(store, &p.config, options...); err != nil {
		return err
	}
	defer time.AfterFunc(startedUp, shedProgram).Stop()
	return stores.Explain(do(m))
}

func (p *participant) level() slog.Level {
	switch {
	case p.quiet, held != nil && !p.verbose: // a mail has what the job has printed, and what went wrong
		return slog.LevelWarn
	case p.verbose:
		return slog.LevelDebug
	default:
		return slog.LevelInfo
	}
}
