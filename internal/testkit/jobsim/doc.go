// Package jobsim runs scheduled jobs for weeks of fake time, through deployments, crashes, outages
// and changes of daylight saving time. It checks which scheduled times get a run. To try more seeds:
//
//	go test ./internal/testkit/jobsim -timeout 0 -args -weeks 500
package jobsim
