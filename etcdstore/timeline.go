package etcdstore

import "sync"

// timeline detects that etcd's revision has gone back, as it does when a backup is restored. The
// client resumes a watch at the last revision that it saw, so the watch would stay silent until
// etcd reaches that revision again. The zero value is ready to use.
type timeline struct {
	mu     sync.Mutex
	latest position
}

// position is the state of a timeline at one time.
type position struct {
	revision int64         // the highest revision that etcd has reported
	rewound  chan struct{} // closed when the revision next goes back
}

// current returns the position that a request or watch starts from.
func (t *timeline) current() position {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.latest.rewound == nil {
		t.latest.rewound = make(chan struct{})
	}
	return t.latest
}

// advance records a revision that a watch has reported. The start argument is the position from
// which that watch started. Unlike in check, a low revision does not prove that etcd has lost
// writes, because a lagging etcd member can serve a watch.
func (t *timeline) advance(start position, revision int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if start.rewound == t.latest.rewound {
		t.latest.revision = max(t.latest.revision, revision)
	}
}

// check records the revision in the reply to a linearizable request. The start argument is the
// position from before the request was sent. The reply's revision can be lower than start.revision
// only if etcd has lost writes, in which case check closes the rewound channel.
func (t *timeline) check(start position, revision int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case start.rewound != t.latest.rewound: // the reply may be from before the restore
	case revision < start.revision:
		close(t.latest.rewound)
		t.latest = position{revision: revision, rewound: make(chan struct{})}
	default:
		t.latest.revision = max(t.latest.revision, revision)
	}
}
