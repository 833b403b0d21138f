package gocronelection_test

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/gocronelection"
	"example.com/leaderelection/internal/fakeredis"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/redisstore"
)

// addJobBesideLocker is the guide's job for the release that has both the locker and an election.
func addJobBesideLocker(scheduler gocron.Scheduler, store contract.Store, oldName string, sendInvoices func(context.Context) error) error {
	config := leaderelection.NewConfig("invoices-election") // not the locker's key
	job, task, err := gocronelection.Cron(store, config, "0 4 * * *", sendInvoices,
		leaderelection.WithLocation(time.UTC), // the scheduler's time zone
	)
	if err != nil {
		return err
	}
	// oldName is what Job.Name returned in the old release. If the job had no
	// WithName, that is the name of its function, such as "main.sendInvoices".
	_, err = scheduler.NewJob(job, task, gocron.WithName(oldName))
	return err
}

// The locker and the election use the same Redis, so their keys can collide.
func TestMovingFromALocker(t *testing.T) {
	example := docexample.Block(t, movingGuide, `config := leaderelection.NewConfig("invoices-election") // not`)
	docexample.MustBeIn(t, "moving_locker_test.go", example)
	for name, oldOptions := range map[string][]gocron.JobOption{
		"an unnamed job": nil,
		"a named job":    {gocron.WithName("invoices")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client := newRedis(t)
				store := redisstore.New(client)
				job := new(invoices)
				options := []gocron.SchedulerOption{gocron.WithLocation(time.UTC), gocron.WithDistributedLocker(redisLocker{client})}

				old := newScheduler(t, options...)
				oldJob, err := old.NewJob(gocron.CronJob(nightly, false), gocron.NewTask(job.send), oldOptions...)
				must.Succeed(t, err)
				old.Start()
				interim := newScheduler(t, options...)
				must.Succeed(t, addJobBesideLocker(interim, store, oldJob.Name(), job.send))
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
