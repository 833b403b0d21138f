package leaderhttp

import "example.com/leaderelection"

// A taskFilter decides whether the probes report on calls of TryLead, which are called tasks here.
// Its zero value accepts all of them.
type taskFilter int

const (
	acceptTasks   taskFilter = iota
	ignoreTasks              // the instance participates in another election
	awaitNextTask            // the instance has left that election, and no task has started since
)

// accepts updates the filter for an event, and reports whether the event affects the probes.
//
// After the instance has left its other election, the probes report on tasks again only when a new
// task starts, and ignore a task that is already running. Otherwise a follower that shuts down
// during a task would start to respond with 200 on /leader, and would appear to be a second leader.
func (f *taskFilter) accepts(event leaderelection.Event) bool {
	if event.OnDemand {
		if *f == awaitNextTask && event.Kind == leaderelection.CampaignStarted {
			*f = acceptTasks
		}
		return *f == acceptTasks
	}
	switch event.Kind {
	case leaderelection.CampaignStarted, leaderelection.Following, leaderelection.Elected, leaderelection.JobDone:
		*f = ignoreTasks
	case leaderelection.GaveUp, leaderelection.Left:
		*f = awaitNextTask
	}
	return true
}
