package sharding

import (
	"maps"
	"sync"
	"time"
)

// logLimiter keeps a member's elections from all logging the same event, such as an outage.
type logLimiter struct {
	interval time.Duration // a topic is logged at most once in this time

	mu     sync.Mutex
	logged map[string]time.Time // by topic
}

// allow implements hooks.Group.FirstToLog.
func (l *logLimiter) allow(topic string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(l.logged, func(_ string, at time.Time) bool { return now.Sub(at) >= l.interval })
	if _, logged := l.logged[topic]; logged {
		return false
	}
	if l.logged == nil {
		l.logged = map[string]time.Time{}
	}
	l.logged[topic] = now
	return true
}
