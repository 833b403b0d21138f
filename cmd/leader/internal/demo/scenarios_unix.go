//go:build linux || darwin

package demo

import (
	"context"
	"fmt"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/checker"
)

// The parts of the narration that depend on the operating system.
const (
	faults     = "stops, kills and\nfreezes"
	stopAction = "sends SIGTERM"
	stopSignal = " (SIGTERM)"
	killSignal = " (SIGKILL)"
)

var freezeScenarios = []scenario{
	{"freeze and thaw", "a long GC pause or a stalled VM: SIGSTOP until there is a new leader, then SIGCONT. The old leader must not keep leading", (*runner).freeze},
}

// freeze suspends the leader until shortly after another candidate has taken over. It then reports
// what IsLeader returns in the old leader when it resumes, which must be false.
func (rn *runner) freeze(ctx context.Context, leader *candidate, term checker.Tenure) (string, error) {
	rn.narrate("%s is frozen (SIGSTOP)", leader.id)
	process, began := leader.process, checker.Now()
	rn.setState(leader, stateFrozen)
	process.Freeze()
	defer process.Thaw()
	if err := sleep(ctx, 20*time.Millisecond); err != nil { // let requests in flight reach Redis
		return "", err
	}
	end := rn.leaseEnd(ctx)
	next, err := rn.awaitSuccessor(ctx, term)
	if err == nil {
		err = sleep(ctx, pause)
	}
	if err != nil {
		return "", err
	}
	process.Thaw()
	rn.setState(leader, stateFollower)
	rn.narrate("%s is thawed (SIGCONT)", leader.id)

	var wokeUp checker.Record
	err = rn.await(ctx, leader.id+" to wake up", func() bool {
		return rn.history.Contains(process.Name, func(record checker.Record) bool {
			wokeUp = record
			return record.Kind == checker.Gap && record.Last >= next.First
		})
	})
	return fmt.Sprintf("%s was frozen for %s; %s took over%s; when %s woke up, IsLeader() was %v",
		leader.id, text.Duration(checker.Now()-began), idOf(next), formatTakeoverDelay(next, end), leader.id, wokeUp.Leads), err
}
