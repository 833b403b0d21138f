package e2e

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

const (
	// downtime is how long a server stays down. It is also Sentinel's default down-after-milliseconds.
	downtime = 30 * time.Second

	// advisedLease is twice the outage, which includes the server's startup or promotion.
	advisedLease = 2 * (downtime + 5*time.Second)
)

// routineOutages start a store, and return its URL and a function that takes it through an outage.
var routineOutages = map[string]func(t *testing.T) (url string, outage func()){
	"Redis": func(t *testing.T) (string, func()) {
		server := redistest.Start(t, redistest.WithAOF())
		return server.URL(), slowRestart(func() { shutDownServer(t, server.Server) }, server.Start)
	},
	"PostgreSQL": func(t *testing.T) (string, func()) {
		server := startPostgres(t)
		return postgresURL(server.Addr()), slowRestart(server.ShutDown, server.Restart)
	},
	"MariaDB": func(t *testing.T) (string, func()) {
		server := startMySQL(t)
		return mysqlURL(server.Addr()), slowRestart(func() { shutDownServer(t, server.Server) }, server.Restart)
	},
	"etcd": func(t *testing.T) (string, func()) {
		cluster := startEtcd(t, 1)
		return etcdURL(cluster), slowRestart(cluster.Kill, cluster.Start)
	},
	"Sentinel": func(t *testing.T) (string, func()) {
		sentinels := redistest.StartSentinels(t, 2)
		sentinels.UseDefaultTimings()
		return sentinelURL("redis+sentinel", "", sentinels), func() {
			primary := sentinels.Primary()
			primary.Kill()
			sentinels.AwaitPrimary(primary)
		}
	},
}

func slowRestart(stop, start func()) func() {
	return func() {
		stop()
		time.Sleep(downtime)
		start()
	}
}

func shutDownServer(t *testing.T, server *servertest.Server) {
	must.Succeed(t, server.Process.Signal(syscall.SIGTERM))
	await(t, "the server to shut down", server.HasEnded)
}

func inEveryRoutineOutage(t *testing.T, test func(t *testing.T, url string, outage func())) {
	if !*withOutages {
		t.Skip("slow test: run it with -args -outages")
	}
	t.Parallel()
	for name, start := range routineOutages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, outage := start(t)
			test(t, url, outage)
		})
	}
}

func TestAdvisedLeaseKeepsWorkRunningThroughOutages(t *testing.T) {
	testenv.SkipIfShort(t)
	inEveryRoutineOutage(t, func(t *testing.T, url string, outage func()) {
		lease := "--ttl=" + advisedLease.String()
		job := newCronJob(t, url, lease)
		machines := []*process{job.startMachine(), job.startMachine(), job.startMachine()}
		service := startRun(t, url, "--key=service", lease, "--", "sh", "-c", "echo started; exec sleep 600")
		time.Sleep(advisedLease) // the first election on a new server
		job.awaitStarts(1)
		service.awaitOutput("started")
		time.Sleep(5 * time.Second) // for a renewal, and its replication

		expiry := time.Now().Add(advisedLease)
		outage()
		time.Sleep(time.Until(expiry)) // work that still runs must have renewed its lease

		job.exitWith("0")
		for _, machine := range machines {
			machine.expectNoMail()
		}
		if starts := job.starts(); starts != 1 {
			t.Errorf("the job started %d times, want once", starts)
		}
		if log := service.stderr.String(); strings.Contains(log, "command exited") {
			t.Errorf("the service was stopped, want it to keep running:\n%s", log)
		}
		for _, key := range []string{"invoices", "service"} {
			status := askFor[report.Status](t, url, 0, "status", "--key", key)
			if status.Condition.Severity == report.Problem {
				t.Errorf("%s: got the condition %v, want no problem", key, status.Condition)
			}
		}
	})
}

func TestDefaultLeaseMailsTheInterruptionThroughOutages(t *testing.T) {
	testenv.SkipIfShort(t)
	inEveryRoutineOutage(t, func(t *testing.T, url string, outage func()) {
		job := newCronJob(t, url)
		first := job.startMachine()
		job.awaitStarts(1)
		waiting := job.startMachine()
		outage()
		job.awaitStarts(2)
		job.exitWith("0")
		first.expectInterruption(0, "another attempt succeeded")
		waiting.expectNoMail()
	})
}
