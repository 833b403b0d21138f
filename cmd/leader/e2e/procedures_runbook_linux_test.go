package e2e

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/sqltest"
)

// This file runs the remedies of docs/operations/runbook.md, and those that it leaves to the doctor.

func TestProcedureResume(t *testing.T) {
	onEveryStore(t, func(f *fleet) {
		f.launch()
		f.leader(0, "pause", "--by", "alice")
		f.expectIn(f.leader(exit.NoLeader, "status"), "alice")

		f.leader(0, "resume")

		f.awaitLeader()
	})
}

// This is also the remedy for a deleted pod that still leads.
func TestProcedureRemoveOutdatedLeader(t *testing.T) {
	onEveryStore(t, func(f *fleet) {
		f.start("outdated")
		outdated := f.awaitLeader()
		f.launch()
		f.expectIn(f.leader(0, "status"), outdated.id)

		f.leader(0, "step-down")
		f.stop(outdated.id)

		f.awaitLeader()
	})
}

func TestProcedureEndLongQuarantine(t *testing.T) {
	nightly(t)
	onEveryStore(t, func(f *fleet) {
		f.start("typo", "--ttl", "10h")
		f.runJob()
		await(f.T, "the mistyped TTL to reach the store", func() bool {
			log := f.instances["typo"].stderr.String()
			return strings.Contains(log, "waiting for any previous lease") || strings.Contains(log, "leading")
		})
		if len(f.shifts()) > 0 || strings.Contains(f.instances["typo"].stderr.String(), "leading") {
			f.Skip("a new election in this store has no quarantine")
		}
		f.start("a")
		f.start("b")

		f.stop("typo")
		time.Sleep(time.Minute + defaultTTL)
		f.expectIn(f.leader(exit.Failed, "end-quarantine"), "--others-are-gone")
		f.leader(0, "end-quarantine", "--others-are-gone")

		f.awaitLeader()
		f.expectIn(f.leader(0, "history"), "end-quarantine")
	})
}

func TestProcedureStopEvictions(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		server := startRedis(t, redistest.WithConfig("maxmemory", "4mb"), redistest.WithConfig("maxmemory-policy", "volatile-ttl"))
		f.use(redisURL(server.Addr()))
		f.launch()
		client := server.Client(t)
		fill := func() (err error) {
			for i := 0; i < 100 && err == nil; i++ {
				err = client.Set(t.Context(), fmt.Sprint("cache", i), strings.Repeat("x", 50_000), 365*24*time.Hour).Err()
			}
			return err
		}
		must.Succeed(t, fill())

		server.Configure("maxmemory-policy", "noeviction")

		expectFull := func() {
			if err := fill(); err == nil || !strings.Contains(err.Error(), "OOM") {
				t.Fatalf("filling Redis: got %v, want it to be full", err)
			}
		}
		expectFull()
		f.expectStableLeader()
		f.restartStore = func() {
			server.RestartKeepingData()
			expectFull()
		}
	})
}

// An instance that uses another Redis database leads there, with a higher term.
func TestProcedureEndSplitBrain(t *testing.T) {
	procedure(t, func(f *fleet) {
		url := redisURL(startRedis(t).Addr())
		f.use(url)
		leader := f.launch()
		stray := &fleet{T: t, dir: t.TempDir(), program: f.program, instances: map[string]*process{}}
		stray.use(strings.TrimSuffix(url, "/3"))
		stray.start("stray")
		strayTerm := stray.awaitLeader().term
		if strayTerm <= leader.term {
			t.Fatalf("the stray instance has term %d, want more than %d", strayTerm, leader.term)
		}

		f.expectIn(f.leader(0, "status"), strconv.FormatInt(leader.term, 10))
		stray.stop("stray")
		f.start("stray")
		f.leader(0, "step-down")

		f.awaitEnd(leader)
		if got := f.awaitLeader().term; got <= strayTerm {
			f.problemf("got term %d, want more than the term %d that a fence has seen", got, strayTerm)
		}
	})
}

func TestProcedureStartTheStore(t *testing.T) {
	nightly(t)
	t.Parallel()
	for name, startStore := range map[string]func(t *testing.T) (url string, kill, restart func()){
		"Redis": func(t *testing.T) (string, func(), func()) {
			s := startRedis(t)
			return redisURL(s.Addr()), s.Kill, s.Start
		},
		"PostgreSQL": func(t *testing.T) (string, func(), func()) {
			s := startPostgres(t)
			return postgresURL(s.Addr()), s.Kill, s.Start
		},
		"MySQL": func(t *testing.T) (string, func(), func()) {
			s := startMySQL(t)
			return mysqlURL(s.Addr()), s.Kill, s.Start
		},
		"etcd": func(t *testing.T) (string, func(), func()) {
			s := startEtcd(t, 1)
			return etcdURL(s), s.Kill, s.Start
		},
	} {
		t.Run(name, func(t *testing.T) {
			procedure(t, func(f *fleet) {
				url, kill, restart := startStore(t)
				f.use(url)
				leader := f.launch()
				kill()
				f.awaitEnd(leader)
				f.leader(exit.Failed, "status")

				restart()

				f.expectStableLeader()
			})
		})
	}
}

func TestProcedurePointToThePrimary(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		old := startRedis(t, withReplicationLogin)
		next := startRedis(t, withReplicationLogin)
		f.use(redisURL(old.Addr()))
		leader := f.launch()
		next.Follow(old)
		next.Promote()
		old.Follow(next)
		f.awaitEnd(leader)
		f.expectIn(f.leader(exit.Failed, "status"), "replica")

		f.stopAll()
		f.use(redisURL(next.Addr()))
		f.launch()
	})
}

func TestProcedureFreeRedisDisk(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		server := startRedis(t, redistest.WithConfig("save", "3600", "1"))
		f.use(redisURL(server.Addr()))
		leader := f.launch()
		obstacle := filepath.Join(server.Data(), "dump.rdb") // makes saving fail, as a full disk does
		must.Succeed(t, os.Mkdir(obstacle, 0o700))
		redisCLI(t, server, "BGSAVE")
		f.awaitEnd(leader)
		f.expectIn(f.leader(1, "doctor"), "MISCONF")

		must.Succeed(t, os.Remove(obstacle))
		redisCLI(t, server, "BGSAVE")

		f.expectStableLeader()
	})
}

func TestProcedureFreeEtcdSpace(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		cluster := startEtcd(t, 3)
		member := cluster.Members[0]
		cluster.Kill()
		for _, each := range cluster.Members {
			addFlags(each.Server, "--quota-backend-bytes", "4000000")
		}
		cluster.Start()
		f.use(etcdURL(cluster))
		leader := f.launch()
		await(t, "etcd to be full", func() bool {
			put := etcdctlCommand(t, member, "put", "large")
			put.Stdin = strings.NewReader(strings.Repeat("x", 500_000))
			output, _ := put.CombinedOutput()
			return strings.Contains(string(output), "database space exceeded")
		})
		f.awaitEnd(leader)

		revision := regexp.MustCompile(`"revision":(\d+)`).FindStringSubmatch(etcdctl(t, member, "endpoint", "status", "--write-out=json"))[1]
		etcdctl(t, member, "compact", revision)
		// With --cluster, etcdctl 3.4 asks for the members without a login, which etcd 3.7 rejects.
		others := strings.Join(cluster.Endpoints()[1:], ",")
		etcdctl(t, member, "defrag", "--endpoints", others) // the flag's values add up
		etcdctl(t, member, "alarm", "disarm")

		f.expectStableLeader()
	})
}

func TestProcedureFreeConnections(t *testing.T) {
	nightly(t)
	t.Parallel()
	// exhaust opens connections until the server refuses one.
	exhaust := func(f *fleet, db *sql.DB) {
		db.SetMaxOpenConns(0)
		await(f.T, "the server to refuse a connection", func() bool {
			conn, err := db.Conn(f.Context())
			if err == nil {
				f.Cleanup(func() { _ = conn.Close() })
			}
			return err != nil
		})
		f.leader(exit.Failed, "status")
	}
	t.Run("PostgreSQL", func(t *testing.T) {
		procedure(t, func(f *fleet) {
			server := startPostgres(t, "max_connections=20")
			url := server.URL()
			psql(t, url, "CREATE USER hog PASSWORD 'hog'")
			f.use(postgresURL(server.Addr()))
			f.launch()
			exhaust(f, sqltest.Open(t, "pgx", url+"&user=hog&password=hog"))

			psql(t, url, "SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE usename = 'hog'")

			f.expectStableLeader()
			f.leader(0, "status")
		})
	})
	t.Run("MySQL", func(t *testing.T) {
		procedure(t, func(f *fleet) {
			server := startMySQL(t, "--max-connections=20")
			mysql(t, server, "CREATE USER hog")
			f.use(mysqlURL(server.Addr()))
			f.launch()
			exhaust(f, sqltest.Open(t, "mysql", "hog@tcp("+server.Addr()+")/"))

			mysql(t, server, "KILL USER hog")

			f.expectStableLeader()
			f.leader(0, "status")
		})
	})
}
