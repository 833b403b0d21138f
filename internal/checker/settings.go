package checker

import (
	"encoding/json"
	"fmt"
	"os"
	"time"

	"example.com/leaderelection"
)

// environment carries the Settings. An argument won't do: everybody can read
// those, and the URL may hold a password. Candidates of v0.1.0 have the same name for it.
const environment = "LEADER_CONTENDER"

// Settings are what a candidate process is told.
type Settings struct {
	URL       string // of the Redis
	Key       string // Config.RedisKeyName; the info key is named after it
	ID        string // Config.InstanceID
	TTL       time.Duration
	Heartbeat time.Duration
	Retry     time.Duration
	Pace      time.Duration // between two questions to a leader's IsLeader
	TidyUp    time.Duration // how long the work goes on after it was told to stop, where it may
	Watchdog  time.Duration // how long a sign of life of the work holds; 0 for ever
	TakesOver bool          // leaderelection.WithCrashTakeover
}

// InfoKey is the election's Config.RedisInfoKeyName.
func (s Settings) InfoKey() string { return s.Key + ":info" }

func (s Settings) config() *leaderelection.Config {
	return &leaderelection.Config{
		RedisKeyName:      s.Key,
		RedisInfoKeyName:  s.InfoKey(),
		LockTTL:           s.TTL,
		HeartbeatInterval: s.Heartbeat,
		RetryInterval:     s.Retry,
		InstanceID:        s.ID,
	}
}

// Perform has this process do what Start has started it for, and ends it then. It returns where
// the process was not started by Start. The first thing in a TestMain, it lets the test's program
// also be what the processes of its tests run.
func Perform(run func(Settings) error) {
	text, ok := os.LookupEnv(environment)
	if !ok {
		return
	}
	var settings Settings
	err := json.Unmarshal([]byte(text), &settings)
	if err == nil {
		err = run(settings)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}
