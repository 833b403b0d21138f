package dashboard

import (
	"time"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/backoff"
)

// row is an election's entry in the list. It omits everything that changes with each renewal.
type row struct {
	Name   string `json:"name"`
	State  string `json:"state,omitempty"` // a contract.Verdict, such as held or vacant
	Leader string `json:"leader,omitempty"`
	Host   string `json:"host,omitempty"`
	Term   int64  `json:"term,omitempty"`
	// Since is when the leader was elected or, without a leader, when the last term ended.
	Since time.Time `json:"since,omitzero"`
	Late  bool      `json:"late,omitempty"` // the leader's renewal is overdue
	// Followers has the IDs of up to maxCandidates candidates, for the search.
	Followers   []string   `json:"followers,omitempty"`
	StepDown    string     `json:"asked,omitempty"`      // who asked the leader to step down
	Paused      string     `json:"paused,omitempty"`     // who paused the election; "" for a backoff
	PausedUntil time.Time  `json:"pausedUntil,omitzero"` // zero if that pause lasts until it is resumed
	Pause       string     `json:"pause,omitempty"`      // that pause's pauseID
	Before      *endedTerm `json:"before,omitempty"`
	Run         *run       `json:"run,omitempty"`
	Due         time.Time  `json:"due,omitzero"`    // when a job's next (or first) run is due
	Error       string     `json:"error,omitempty"` // why the election cannot be read
	// Lost is when the election was last known to be as the other fields describe. It is set after a
	// failed read or an outage, until the election and its shards have been read again.
	Lost time.Time `json:"lost,omitzero"`
	// Condition is zero until the election has been read.
	Condition report.Condition `json:"condition,omitzero"`
	report.Role
	// Spread is set for a group, once its shards have been read.
	Spread *spreadText `json:"spread,omitempty"`
	// Trouble is set for a shard that is not working, and is the severity of the shard's condition.
	Trouble report.Severity `json:"trouble,omitempty"`

	// Repeat is a message that the job's unfinished last run will be repeated before Due, or "".
	Repeat string `json:"repeat,omitempty"`
}

func unreadableRow(name, reason string) row {
	return row{Name: name, Error: reason, Condition: report.UnreadableCondition(reason)}
}

// endedTerm describes the most recent term that has ended.
type endedTerm struct {
	Leader string `json:"leader"`
	Reason string `json:"reason"`
	Detail string `json:"detail,omitempty"`
	By     string `json:"by,omitempty"`
}

// run describes a job's most recent completed run.
type run struct {
	ID      string    `json:"id"`
	Host    string    `json:"host"`
	Began   time.Time `json:"began"`
	Failed  bool      `json:"failed,omitempty"`
	Overdue bool      `json:"overdue,omitempty"`
	Next    time.Time `json:"next,omitzero"` // the same as row.Due
}

func rowOf(status report.Status, found contract.Inspection) row {
	found = found.Reported()
	r := row{Name: status.Election, State: found.Verdict.String(), Term: found.Term, Late: report.IsLate(found), Role: status.Role}
	r.Condition, r.Spread, r.Due = status.Condition, spreadTextOf(status), status.NextDue()
	for _, candidate := range status.Candidates[:min(len(status.Candidates), maxCandidates)] {
		r.Followers = append(r.Followers, candidate.ID)
	}
	r.Repeat = status.DescribeRepeat()
	if status.ShardOf != "" {
		r.Trouble = status.ShardTrouble().Severity
	}
	past := found.Terms
	if found.Leader != nil && len(past) > 0 && past[0].Ended.IsZero() {
		past = past[1:]
	}
	// If the store has lost the end of the newest past term, show no past term instead of an older
	// one.
	if len(past) > 0 && !past[0].Ended.IsZero() {
		before, last := past[0], report.LastToEnd(past)
		// Without a leader, the page names the leader that stopped last, which after split brain
		// need not be the newest one. With a leader, the page names its predecessor, and for a job
		// the instance that ran the job, so those cases keep the newest term that has ended.
		if found.Leader == nil && status.Job == nil {
			before = last
		}
		r.Since = last.Ended.UTC()
		r.Before = &endedTerm{before.InstanceID, before.Reason, before.Detail, before.By}
	}
	if found.Leader != nil {
		r.Leader, r.Host, r.Since = found.Leader.InstanceID, found.Leader.Hostname, found.Leader.StartedAt.UTC()
	}
	if found.StepDown != nil {
		r.StepDown = found.StepDown.By
	}
	if found.Pause != nil && !backoff.Is(found.Pause) {
		r.Paused = found.Pause.By
		r.PausedUntil = found.Pause.Until.UTC()
		r.Pause = pauseID(status.Election, found.Pause)
	}
	if last := status.Job; last != nil {
		r.Run = &run{ID: last.ID, Host: last.Host, Began: last.Began, Failed: last.Failed, Overdue: last.Overdue, Next: r.Due}
	}
	return r
}
