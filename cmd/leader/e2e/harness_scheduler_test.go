//go:build unix

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/testkit/must"
)

// recurring is a schedule that has a given time, and repeats at an interval.
type recurring struct {
	at       time.Time
	interval time.Duration
}

func (r recurring) Next(t time.Time) time.Time {
	offset := r.at.Sub(r.at.Truncate(r.interval))
	return t.Add(-offset).Truncate(r.interval).Add(offset + r.interval)
}

// scheduler is the main function of a service that calls RunSchedule. It prints one time of its
// schedule, and then a line for each start of the job.
func scheduler(args []string) {
	flags := flag.NewFlagSet("scheduler", flag.ExitOnError)
	url, key := flags.String("store", "", ""), flags.String("key", "", "")
	ttl := flags.Duration("ttl", 5*time.Second, "")
	first := flags.Duration("first", 2*time.Second, "a scheduled time, relative to the start of the process")
	at := flags.Int64("at", 0, "a scheduled time in Unix microseconds, instead of -first")
	interval := flags.Duration("every", 24*time.Hour, "")
	behavior := flags.String("job", "succeed", "succeed, crash or fail-at-shutdown")
	_ = flags.Parse(args)

	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	store, err := stores.Location{URL: *url, TTL: *ttl}.Open()
	if err != nil {
		log.Fatal(err)
	}
	schedule := recurring{time.UnixMicro(*at), *interval}
	if *at == 0 {
		schedule.at = time.Now().Add(*first).Truncate(time.Microsecond)
	}
	config := leaderelection.NewConfig(*key)
	config.LockTTL, config.HeartbeatInterval, config.RetryInterval = *ttl, *ttl/5, *ttl/5
	election, err := leaderelection.New(store, config, leaderelection.WithSchedule(schedule), leaderelection.WithLogger(slog.Default()))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(schedule.at.UnixMicro())
	err = election.RunSchedule(ctx, func(run context.Context) error {
		due, _ := leaderelection.DueFromContext(run)
		fmt.Println("started", due.UnixMicro())
		switch *behavior {
		case "crash":
			log.Fatal("out of paper")
		case "fail-at-shutdown":
			<-ctx.Done()
			time.Sleep(100 * time.Millisecond)
			return errors.New("the child process was killed")
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
}

// service is a process that runs [scheduler], or a program with the same output.
type service struct{ *process }

func startScheduler(t *testing.T, url, key string, flags ...string) service {
	t.Helper()
	return service{start(t, nil, append([]string{"scheduler", "-store", url, "-key", key}, flags...)...)}
}

// at returns the flag for a schedule that has the given time.
func at(due time.Time) string { return fmt.Sprint("-at=", due.UnixMicro()) }

// due returns the time of the service's schedule that its flags selected.
func (s service) due() time.Time {
	s.t.Helper()
	s.awaitOutput("\n")
	line, _, _ := strings.Cut(s.stdout.String(), "\n")
	micros, err := strconv.ParseInt(line, 10, 64)
	must.Succeed(s.t, err)
	return time.UnixMicro(micros)
}

func (s service) starts() int { return strings.Count(s.stdout.String(), "started") }

// awaitWaiting waits until the service has caught up, or has found that no run is owed.
func (s service) awaitWaiting() {
	s.t.Helper()
	s.awaitLog("waiting for the next scheduled time")
}

func (s service) stop() {
	s.t.Helper()
	s.signal(syscall.SIGTERM)
	s.expectStatus(0)
}

// statusOf returns what leader status prints, whatever its exit status.
func statusOf(t *testing.T, url, key string) report.Status {
	t.Helper()
	return decode[report.Status](t, callOn(url, "status", "--key", key, "-o", "json").stdout, json.Unmarshal)
}

// awaitRun waits until the job's run for the given time has succeeded.
func awaitRun(t *testing.T, url, key string, due time.Time) (s report.Status) {
	t.Helper()
	await(t, "the run for "+due.String(), func() bool {
		time.Sleep(100 * time.Millisecond)
		s = statusOf(t, url, key)
		return s.Leader == nil && s.Job != nil && !s.Job.Failed && s.Job.Period.From.Equal(due)
	})
	return s
}
