package leaderelectiontest_test

import (
	"context"
	"fmt"

	"example.com/leaderelection"
	"example.com/leaderelection/leaderelectiontest"
)

// Reporter is the application code under test. It sends reports only while it is the leader.
type Reporter struct {
	election leaderelection.LeaderElection
}

// NewReporter returns a Reporter that prints when it starts and stops reporting.
func NewReporter(election leaderelection.LeaderElection) *Reporter {
	election.OnBecomeLeader(func() { fmt.Println("reporting begins") })
	election.OnLoseLeadership(func() { fmt.Println("reporting ends") })
	return &Reporter{election}
}

// Report sends a report, or prints which instance is responsible for it.
func (r *Reporter) Report(report string) {
	if !r.election.IsLeader() {
		leader, _ := r.election.GetLeaderID()
		fmt.Printf("%s: left to %q\n", report, leader)
		return
	}
	fmt.Printf("%s: sent\n", report)
}

// The application's test decides which instance is the leader.
func Example() {
	election := leaderelectiontest.New()
	reporter := NewReporter(election)

	election.SetLeader(&leaderelection.LeaderInfo{InstanceID: "another instance"})
	reporter.Report("monday")

	election.BecomeLeader()
	reporter.Report("tuesday")
	reporter.Report("wednesday")

	election.LoseLeadership()
	reporter.Report("thursday")

	// Output:
	// monday: left to "another instance"
	// reporting begins
	// tuesday: sent
	// wednesday: sent
	// reporting ends
	// thursday: left to ""
}

// Work that runs under Lead learns from its context when to stop, and why.
func ExampleFake_Lead() {
	election := leaderelectiontest.New()
	working := make(chan struct{})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = election.Lead(context.Background(), func(ctx context.Context) error {
			term, _ := leaderelection.TermFromContext(ctx)
			fmt.Println("working in term", term)
			working <- struct{}{}
			<-ctx.Done()
			fmt.Println("stopped:", context.Cause(ctx))
			return nil
		})
	}()

	election.BecomeLeader()
	<-working
	election.LoseLeadership()

	election.BecomeLeader() // waits until the last term's work has returned
	<-working
	_ = election.Stop()
	<-ended

	// Output:
	// working in term 1
	// stopped: leaderelection: deposed: the store reports that this instance no longer holds the lease
	// working in term 2
	// stopped: leaderelection: stopped
}
