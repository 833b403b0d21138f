package e2e

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/fence/redisfence"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
)

// This file runs the remedies of docs/operations/runbook.md.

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
		server := redistest.Start(t, redistest.WithConfig("maxmemory", "4mb"), redistest.WithConfig("maxmemory-policy", "volatile-ttl"))
		f.use(server.URL())
		f.launch()
		client := server.Client(t)
		fill := func() (err error) {
			for i := 0; i < 100 && err == nil; i++ {
				err = client.Set(t.Context(), fmt.Sprint("cache", i), strings.Repeat("x", 50_000), 365*24*time.Hour).Err()
			}
			return err
		}
		must.Succeed(t, fill())

		redisCLI(t, server, "CONFIG", "SET", "maxmemory-policy", "noeviction")

		if err := fill(); err == nil {
			t.Fatal("Redis accepted all writes, want it to be full")
		}
		f.expectStableLeader()
	})
}

// An instance that uses another Redis database leads there, with a higher term.
func TestProcedureEndSplitBrain(t *testing.T) {
	procedure(t, func(f *fleet) {
		url := redistest.Start(t).URL()
		f.use(url)
		leader := f.launch()
		stray := &fleet{T: t, dir: t.TempDir(), program: f.program, instances: map[string]*process{}}
		stray.use(url + "/1")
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
			s := redistest.Start(t)
			return s.URL(), s.Kill, s.Start
		},
		"PostgreSQL": func(t *testing.T) (string, func(), func()) {
			s := startPostgres(t)
			return s.URL(), s.Kill, s.Start
		},
		"MySQL": func(t *testing.T) (string, func(), func()) {
			s := startMySQL(t)
			return mysqlURL("root", s.Addr()), s.Kill, s.Start
		},
		"etcd": func(t *testing.T) (string, func(), func()) {
			s := servertest.StartEtcd(t, 1)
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
		old, next := redistest.Start(t), redistest.Start(t)
		f.use(old.URL())
		leader := f.launch()
		old.Follow(next)
		f.awaitEnd(leader)
		f.expectIn(f.leader(exit.Failed, "status"), "replica")

		f.stopAll()
		f.use(next.URL())
		f.launch()
	})
}

func TestProcedureFreeRedisDisk(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		server := redistest.Start(t, redistest.WithConfig("save", "3600 1"))
		f.use(server.URL())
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
		cluster := servertest.StartEtcd(t, 1)
		member := cluster.Members[0]
		cluster.Kill()
		addFlags(member.Server, "--quota-backend-bytes", "4000000")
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
		etcdctl(t, member, "defrag")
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
			url := startPostgres(t, "max_connections=20").URL()
			psql(t, url, "CREATE USER hog; CREATE USER elector; "+call("schema", "--grant", "elector").stdout)
			f.use(url + "&user=elector")
			f.launch()
			exhaust(f, sqltest.Open(t, "pgx", url+"&user=hog"))

			psql(t, url, "SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE usename = 'hog'")

			f.expectStableLeader()
			f.leader(0, "status")
		})
	})
	t.Run("MySQL", func(t *testing.T) {
		procedure(t, func(f *fleet) {
			server := startMySQL(t, "--max-connections=20")
			mysql(t, server, "USE jobs; CREATE USER hog; CREATE USER elector; "+call("schema", "--mysql", "--grant", "elector").stdout)
			f.use(mysqlURL("elector", server.Addr()))
			f.launch()
			exhaust(f, sqltest.Open(t, "mysql", "hog@tcp("+server.Addr()+")/"))

			mysql(t, server, "KILL USER hog")

			f.expectStableLeader()
			f.leader(0, "status")
		})
	})
}

func TestProcedureRunAJobByHand(t *testing.T) {
	onEveryStore(t, func(f *fleet) {
		line := []string{"once", "--key", "jobs", "--per", "1h"}
		job := []string{"--", "sh", "-c", recordShift, f.dir}
		f.instances["hung"] = start(f.T, f.env, slices.Concat(line, job)...)
		hung := f.awaitLeader()
		waiting := start(f.T, f.env, slices.Concat(line, []string{"--", "sh", "-c", "exit 3"})...)
		waiting.awaitFollowing()

		f.stop("hung") // the waiting machine runs the job, which fails
		f.awaitEnd(hung)
		waiting.expectStatus(3)

		f.expectIn(f.leader(0, "once", "--per", "1h", "--retry-failed", "--", "echo", "retried"), "retried")
		f.expectIn(f.leader(0, "once", "--per", "1h", "--", "false"), "done by")

		// A later --key wins. leader run must not make the next scheduled run be skipped.
		f.expectIn(f.leader(0, "run", "--key", "unscheduled", "--", "echo", "by hand"), "by hand")
		f.expectIn(f.leader(0, "once", "--key", "unscheduled", "--per", "1h", "--", "echo", "on schedule"), "on schedule")
	})
}

// This is "If the fence rejects the current leader" in docs/guides/fencing.md.
func TestProcedureResetFence(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		server, url := redistest.Start(t), postgrestest.Start(t).URL()
		f.use(server.URL())
		term := f.launch().term
		schema, err := fence.SQL{}.Schema()
		must.Succeed(t, err)
		psql(t, url, schema)
		db := sqltest.Open(t, "pgx", url)
		write := func(term int64) [2]error {
			ctx := leaderelection.ContextWithTerm(t.Context(), term)
			return [2]error{
				redisfence.New(server.Client(t), "fence").Check(ctx),
				fence.SQL{}.InTx(ctx, db, "report", func(*sql.Tx) error { return nil }),
			}
		}
		expect := func(term int64, want error) {
			if got := write(term); !errors.Is(got[0], want) || !errors.Is(got[1], want) {
				t.Errorf("writes in term %d: got %v, want %v", term, got, want)
			}
		}
		expect(2*term, nil) // another election's term
		expect(term, fence.ErrStale)

		redisCLI(t, server, "SET", "fence", strconv.FormatInt(term, 10))
		psql(t, url, fmt.Sprint("UPDATE fences SET term = ", term))

		expect(term, nil)
		expect(term-1, fence.ErrStale)
	})
}
