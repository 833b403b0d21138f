//go:build unix

package redisstore_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/redisstore"
)

// Only the programs' addresses are changed. The work reaches its data directly, so a fault in the
// election's connection does not stop the work, and the program has to.
func TestProgramsInTheGuideHaveOneWorkerInEachTerm(t *testing.T) {
	t.Parallel()
	callbacks := docexample.Block(t, callbacksGuide, "package main")
	ticker := replace(t, docexample.Block(t, leaderGuide, "package main"), `"localhost:6379"}, config`, `os.Getenv("STORE")}, config`)
	for name, test := range map[string]struct {
		program       string
		finishesBatch bool
	}{
		"ticker loop": {program: replace(t, ticker, `":" + os.Getenv("PORT")`, `"127.0.0.1:0"`), finishesBatch: true},
		"callbacks":   {program: replace(t, callbacks, `":" + cmp.Or(os.Getenv("PORT"), "8080")`, `"127.0.0.1:0"`)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var err error
			servertest.RepeatIfStalled(3, func() bool {
				d := newDeployment(t, test.program)
				d.updateAndStepDown()
				graceful := d.Log()
				d.cutOffAndRecover()
				err = errors.Join(checkNoWarning(graceful), checkOneWorkerPerTerm(d.Log()))
				if test.finishesBatch {
					err = errors.Join(err, checkBatches(graceful))
				}
				t.Log("result of the run:", err)
				return err == nil
			})
			must.Succeed(t, err)
		})
	}
}

// A deployment is the replicas of one program on a real Redis.
type deployment struct {
	*docexample.Fleet
	t        *testing.T
	server   *redistest.Server
	replicas map[int]guideReplica // by process ID
}

type guideReplica struct {
	*docexample.Instance
	network *servertest.Proxy // between its election and Redis
}

func newDeployment(t *testing.T, program string) *deployment {
	t.Helper()
	server := redistest.Start(t)
	program = strings.ReplaceAll(program, "localhost:6379", server.Addr())
	return &deployment{Fleet: docexample.NewFleet(t, program), t: t, server: server, replicas: map[int]guideReplica{}}
}

func (d *deployment) add() {
	network := servertest.NewProxy(d.t, d.server.Addr())
	instance := d.Start("STORE="+network.Addr(), "REDIS_URL=redis://"+network.Addr())
	instance.Await("election=scheduler")
	d.replicas[instance.Pid] = guideReplica{Instance: instance, network: network}
}

func (d *deployment) remove(r guideReplica) {
	r.Stop()
	delete(d.replicas, r.Pid)
}

// awaitWork waits for the next invoice from a process other than except, and returns its sender.
func (d *deployment) awaitWork(except int) (sender guideReplica) {
	d.t.Helper()
	seen := len(d.Log())
	await.That(d.t, "the next invoice", func() bool {
		for _, line := range d.Log()[seen:] {
			if line.Pid != except && strings.Contains(line.Text, "sent invoice") {
				sender = d.replicas[line.Pid]
			}
		}
		return sender.Instance != nil
	})
	return sender
}

// count returns how many lines of the log contain text.
func (d *deployment) count(text string) int {
	return len(slices.DeleteFunc(d.Log(), func(line docexample.Line) bool { return !strings.Contains(line.Text, text) }))
}

func (d *deployment) updateAndStepDown() {
	d.add()
	d.add()
	for range 3 {
		leader := d.awaitWork(0)
		d.add()
		d.remove(leader)
	}

	d.awaitWork(0)
	started := d.count("worker started")
	request := contract.AdminRequest{Kind: contract.RequestStepDown, By: "admin"}
	store := redisstore.New(d.server.Client(d.t))
	await.Success(d.t, "the step-down request", func() error {
		_, err := store.Administer(d.t.Context(), "scheduler", request)
		return err
	})
	await.That(d.t, "the next worker", func() bool { return d.count("worker started") > started })
	d.awaitWork(0)
}

// cutOffAndRecover cuts off the leader, and then lets its successor lead again after an outage.
func (d *deployment) cutOffAndRecover() {
	leader := d.awaitWork(0)
	leader.network.BlackHole()
	successor := d.awaitWork(leader.Pid)
	leader.network.Restore()
	d.remove(leader)

	successor.network.Cut()
	await.That(d.t, "the work to stop", func() bool { return d.count("worker stopped") == d.count("worker started") })
	successor.network.Restore()
	d.awaitWork(0)
	d.awaitWork(0)
	d.remove(successor)
}

func checkNoWarning(log []docexample.Line) error {
	for _, line := range log {
		if strings.Contains(line.Text, " WARN ") || strings.Contains(line.Text, " ERROR ") {
			return fmt.Errorf("got %q, want no warning in graceful handovers", line.Text)
		}
	}
	return nil
}

// checkOneWorkerPerTerm checks the log of processes that have all exited.
func checkOneWorkerPerTerm(log []docexample.Line) error {
	working := 0 // the process whose worker is running
	terms := map[int]int{}
	workers := map[int]int{}
	for _, line := range log {
		switch {
		case strings.Contains(line.Text, "INFO leading"):
			terms[line.Pid]++
		case strings.Contains(line.Text, "worker started"):
			if working != 0 {
				return fmt.Errorf("got %q while process %d was working, want one worker", line.Text, working)
			}
			working = line.Pid
			workers[line.Pid]++
		case strings.Contains(line.Text, "worker stopped"):
			working = 0
		case strings.Contains(line.Text, "sent invoice") && line.Pid != working:
			return fmt.Errorf("got %q, want no work after the worker has stopped", line.Text)
		case strings.Contains(line.Text, "OnBecomeLeader"):
			return fmt.Errorf("got %q, want no warning about the callbacks", line.Text)
		}
	}
	if !maps.Equal(workers, terms) {
		return fmt.Errorf("the processes started %v workers, want one for each of their terms %v", workers, terms)
	}
	return nil
}

// checkBatches checks that no invoice is repeated, and that no batch starts after its term.
func checkBatches(log []docexample.Line) error {
	const batchSize = 3
	sent := 0
	sentAtEnd := map[int]int{} // for the processes whose term has ended
	for _, line := range log {
		_, invoice, isInvoice := strings.Cut(line.Text, "sent invoice ")
		switch {
		case strings.Contains(line.Text, "term ended"):
			sentAtEnd[line.Pid] = sent
		case strings.Contains(line.Text, "INFO leading"):
			delete(sentAtEnd, line.Pid)
		case isInvoice:
			sent++
			if invoice != strconv.Itoa(sent) {
				return fmt.Errorf("got %q, want invoice %d", line.Text, sent)
			}
			if before, hasEnded := sentAtEnd[line.Pid]; hasEnded && sent-before > batchSize {
				return fmt.Errorf("got %q, want no new batch after the term", line.Text)
			}
		}
	}
	return nil
}
