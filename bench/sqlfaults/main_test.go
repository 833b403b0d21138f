//go:build linux || darwin

package sqlfaults

import (
	"flag"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/servertest"
)

var (
	enabled  = flag.Bool("faults", false, "run the tests, which takes minutes")
	logs     = flag.Bool("logs", false, "print the logs of the elections")
	attempts = flag.Int("attempts", 3, "how often a row may run if it fails while the machine stalls")
)

// fault is a row of the table.
type fault struct {
	name     string
	client   client
	workload workload
	isHeavy  bool // it runs alone on its server, because it freezes the server or needs much of a small machine

	needsMySQL bool
}

// A workload runs elections in a new database. It returns an error for a result that a stall of the
// machine could explain, and fails the test for any other wrong result.
type workload interface {
	run(d *database, c client) error
}

func TestMain(m *testing.M) {
	_ = mysql.SetLogger(&mysql.NopLogger{})
	servertest.Parallel(12)         // the tests mostly wait
	await.Timeout = 3 * time.Minute // these waits are not repeated after a stall
	m.Run()
}

// eachServer runs test in parallel on a new server of each kind.
func eachServer(t *testing.T, test func(*testing.T, server)) {
	if !*enabled {
		t.Skip("run make test-sql-faults")
	}
	for name, start := range map[string]func(*testing.T) server{"postgres": startPostgres, "mysql": startMySQL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start(t))
		})
	}
}

func TestFaults(t *testing.T) {
	eachServer(t, func(t *testing.T, s server) {
		_, isPostgres := s.(postgresServer)
		for _, f := range faults {
			if (isPostgres && !f.needsMySQL) || (!isPostgres && !f.client.needsPostgres()) {
				t.Run(f.name, func(t *testing.T) { f.test(t, s) })
			}
		}
	})
}

func (f fault) test(t *testing.T, s server) {
	if !f.isHeavy {
		t.Parallel()
	}
	var err error
	servertest.RepeatIfStalled(*attempts, func() bool {
		if err != nil {
			t.Logf("repeating because the machine stalled: %v", err)
		}
		t.Run("attempt", func(t *testing.T) { err = f.workload.run(newDatabase(t, s), f.client) })
		return err == nil
	})
	if err != nil {
		t.Error(err)
	}
}
