package gocron_test

import (
	"context"
	"log"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/fakeredis"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/redisstore"
)

// addJobBesideLocker is the guide's job for the release that has both the locker and an election.
func addJobBesideLocker(scheduler gocron.Scheduler, election *leaderelection.Election, oldName string, sendInvoices func(context.Context) error) error {
	sendOnce := func(ctx context.Context) error {
		_, err := election.Once(ctx, leaderelection.PerSchedule, sendInvoices) // records the run
		if err != nil {
			log.Print(err) // gocron would discard it
		}
		return err
	}
	_, err := scheduler.NewJob(gocron.CronJob(nightly, false), gocron.NewTask(sendOnce), gocron.WithName(oldName))
	return err
}

// The locker and the election use the same Redis, so their keys can collide. A short job has
// released its lock before an election could start it.
func TestLeavingALockerInTwoReleases(t *testing.T) {
	docexample.MustBeIn(t, "locker_test.go", docexample.Block(t, movingGuide, "sendOnce :="))
	for name, test := range map[string]struct {
		oldOptions []gocron.JobOption
		takes      time.Duration
	}{
		"an unnamed job": {takes: 2 * time.Minute},
		"a named job":    {oldOptions: []gocron.JobOption{gocron.WithName("invoices")}, takes: 2 * time.Minute},
		"a short job":    {takes: time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client := newRedis(t)
				store := redisstore.New(client)
				job := &invoices{takes: test.takes}
				old, oldName := startWithLocker(t, client, job, test.oldOptions...)

				interim := newScheduler(t, gocron.WithDistributedLocker(redisLocker{client}))
				election := newElection(t, store, leaderelection.WithSchedule(nightlySchedule(t)))
				must.Succeed(t, addJobBesideLocker(interim, election, oldName, job.send))
				interim.Start()
				job.mustRunNightly(t, "with the old and the interim release")

				must.Succeed(t, old.Shutdown())
				job.mustRunNightly(t, "with the interim release")

				withRunSchedule(t, store, job)
				job.mustRunNightly(t, "with the interim release and RunSchedule")

				must.Succeed(t, interim.Shutdown())
				job.mustRunNightly(t, "with RunSchedule")
			})
		})
	}
}

func TestLeavingALockerBetweenTwoRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := newRedis(t)
		job := &invoices{takes: time.Minute}
		old, _ := startWithLocker(t, client, job)
		job.mustFinish(t, 1, 5*time.Hour, "with the old release")

		withRunSchedule(t, redisstore.New(client), job)
		job.mustFinish(t, 0, time.Hour, "during the rollout")
		must.Succeed(t, old.Shutdown())
		job.mustFinish(t, 0, day-6*time.Hour, "on the day of the rollout")
		job.mustRunNightly(t, "with RunSchedule")
	})
}

// startWithLocker starts an instance of the release that has only gocron's locker.
func startWithLocker(t *testing.T, client *redis.Client, job *invoices, options ...gocron.JobOption) (_ gocron.Scheduler, jobName string) {
	t.Helper()
	scheduler := newScheduler(t, gocron.WithDistributedLocker(redisLocker{client}))
	added, err := scheduler.NewJob(gocron.CronJob(nightly, false), gocron.NewTask(job.send), options...)
	must.Succeed(t, err)
	scheduler.Start()
	return scheduler, added.Name()
}

// mustRunNightly checks that the job runs once, and on time, in each of the next two nights.
func (i *invoices) mustRunNightly(t *testing.T, when string) {
	t.Helper()
	const afterTheRun = 4*time.Hour + 5*time.Minute
	for range 2 {
		i.mustFinish(t, 1, afterTheRun, when)
		i.mustFinish(t, 0, day-afterTheRun, when)
	}
}

// redisLocker is a gocron.Locker that holds the key that gocron names for as long as the job runs.
type redisLocker struct{ client *redis.Client }

func (l redisLocker) Lock(ctx context.Context, key string) (gocron.Lock, error) {
	err := l.client.SetArgs(ctx, key, "token", redis.SetArgs{Mode: "NX"}).Err()
	return redisLock{client: l.client, key: key}, err
}

type redisLock struct {
	client *redis.Client
	key    string
}

func (l redisLock) Unlock(ctx context.Context) error { return l.client.Del(ctx, l.key).Err() }

// newRedis returns a client of an in-memory Redis that works in a synctest bubble.
func newRedis(t *testing.T) *redis.Client {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // the store closes its subscription in the background
	server := fakeredis.New()
	t.Cleanup(server.Close)
	client := redis.NewClient(&redis.Options{
		Addr:   "127.0.0.1:1", // never dialed; go-redis would look up the default, localhost
		Dialer: func(context.Context, string, string) (net.Conn, error) { return server.Dial() },
	})
	t.Cleanup(func() { _ = client.Close() })
	return client
}
