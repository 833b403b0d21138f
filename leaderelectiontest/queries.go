package leaderelectiontest

import (
	"context"
	"errors"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/errkind"
)

// SetLeader sets the leader that the fake reports while it is a follower. A nil info means that
// there is no leader, which is the initial state. SetLeader has no effect while the fake is the
// leader. The next time the fake becomes the leader, it discards info and starts a term greater
// than info.Term.
func (f *Fake) SetLeader(info *leaderelection.LeaderInfo) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current != nil {
		return
	}
	f.other = nil
	if info != nil {
		f.other = new(*info)
		f.lastTerm = max(f.lastTerm, info.Term)
	}
	f.notifyWaiters()
}

// FailReads makes every method that would query the store (GetLeaderID, GetLeaderInfo, Leader,
// AwaitLeader and TryLead) fail with err. A nil err restores normal behavior. Leadership is not
// affected, because IsLeader does not query the store.
func (f *Fake) FailReads(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readErr = err
	f.notifyWaiters()
}

// GetLeaderID returns the InstanceID of the leader, or "" if there is no leader. It returns the
// error set by [Fake.FailReads], if any.
func (f *Fake) GetLeaderID() (string, error) {
	info, err := f.GetLeaderInfo()
	switch {
	case errors.Is(err, leaderelection.ErrNoLeader):
		return "", nil
	case err != nil:
		return "", err
	default:
		return info.InstanceID, nil
	}
}

// GetLeaderInfo describes the current leader. If the fake is the leader, it returns the fake's
// details with the current time as the last heartbeat. Otherwise it returns the value set by
// [Fake.SetLeader], or [leaderelection.ErrNoLeader].
func (f *Fake) GetLeaderInfo() (*leaderelection.LeaderInfo, error) {
	return f.Leader(context.Background())
}

// Leader is like [Fake.GetLeaderInfo], but returns the context's error if ctx is already done.
func (f *Fake) Leader(ctx context.Context) (*leaderelection.LeaderInfo, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.leader()
}

// AwaitLeader blocks until there is a leader and queries succeed, and returns the leader. If ctx is
// canceled first, it returns the context's error joined with the error of the last query. If
// the error set by [Fake.FailReads] is a [*leaderelection.ConfigurationError], AwaitLeader returns
// it immediately.
func (f *Fake) AwaitLeader(ctx context.Context) (*leaderelection.LeaderInfo, error) {
	for {
		f.mu.Lock()
		info, err := f.leader()
		if f.changed == nil {
			f.changed = make(chan struct{})
		}
		changed := f.changed
		f.mu.Unlock()
		if err == nil || errkind.IsPermanent(err) {
			return info, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), err)
		}
	}
}

// leader returns the current leader. f.mu must be held.
func (f *Fake) leader() (*leaderelection.LeaderInfo, error) {
	switch {
	case f.readErr != nil:
		return nil, f.readErr
	case f.current != nil:
		return f.describeTerm(), nil
	case f.other != nil:
		return new(*f.other), nil
	default:
		return nil, leaderelection.ErrNoLeader
	}
}

// describeTerm describes the fake as the leader of the current term. f.mu must be held.
func (f *Fake) describeTerm() *leaderelection.LeaderInfo {
	return &leaderelection.LeaderInfo{
		InstanceID:    f.InstanceID,
		Hostname:      f.Hostname,
		StartedAt:     f.current.since.Round(0),
		LastHeartbeat: time.Now().Round(0),
		Term:          f.current.term,
		Address:       f.Address,
		About:         f.About,
	}
}

// notifyWaiters wakes the goroutines that are blocked in AwaitLeader. f.mu must be held.
func (f *Fake) notifyWaiters() {
	if f.changed != nil {
		close(f.changed)
		f.changed = nil
	}
}
