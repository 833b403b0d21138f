//go:build linux || darwin

package mysqlstore_test

import (
	"fmt"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/register"
)

// This test edits the record as another node would. make test-sql-clusters uses a real cluster.
func reconnectsOnlyWithoutALeader(t *testing.T, server *mysqltest.Server) {
	for name, test := range map[string]struct {
		record         register.Record
		fromThisServer bool
		isWatcher      bool
		want           bool
	}{
		"another server's quarantine": {record: register.Record{Quarantine: time.Hour}, want: true},
		"this server's quarantine":    {record: register.Record{Quarantine: time.Hour}, fromThisServer: true},
		"a watcher":                   {record: register.Record{Quarantine: time.Hour}, isWatcher: true},
		"a leader":                    {record: register.Record{Quarantine: time.Hour, Lease: time.Hour}},
		"no quarantine":               {},
	} {
		s := fixtureOn(t, server).AfterQuarantine()
		record, err := register.Marshal(test.record)
		must.Succeed(t, err)
		const update = "UPDATE leader_elections SET record = ?, server = IF(?, server, 'another') WHERE election = ?"
		_, err = s.DB.ExecContext(t.Context(), update, record, test.fromThisServer, s.Key)
		must.Succeed(t, err)
		by := register.Requester{ID: "a", For: time.Minute}
		if test.isWatcher {
			by = register.Requester{}
		}

		pool := open(t, address(server.Addr()))
		pool.SetMaxOpenConns(1)
		r := mysqlstore.NewRegister(pool)
		loadReconnects := func() bool {
			before := sqltest.QueryInt(t, pool, "SELECT CONNECTION_ID()")
			_, err := r.Load(t.Context(), s.Key, by)
			must.Succeed(t, err)
			return sqltest.QueryInt(t, pool, "SELECT CONNECTION_ID()") != before
		}
		start := time.Now()
		if got := loadReconnects(); got != test.want {
			t.Errorf("%s: got a new connection = %v, want %v", name, got, test.want)
		}
		if loadReconnects() && time.Since(start) < 5*time.Second {
			t.Errorf("%s: the second load reconnected, want at most one reconnection in 5s", name)
		}
	}
}

// A trigger refuses the old session's writes as such a node does. make test-sql-clusters uses a real
// cluster.
func TestLeavesAGaleraNodeOutsideItsCluster(t *testing.T) {
	t.Parallel()
	server := start(t)
	s := fixtureOn(t, server).AfterQuarantine()
	s.DB.SetMaxOpenConns(1)
	const refuse = `CREATE TRIGGER jobs.not_ready BEFORE UPDATE ON jobs.leader_elections FOR EACH ROW
		IF CONNECTION_ID() = %d THEN SIGNAL SQLSTATE '08S01' SET MYSQL_ERRNO = 1047; END IF`
	execute(t, admin(t, server), fmt.Sprintf(refuse, sqltest.QueryInt(t, s.DB, "SELECT CONNECTION_ID()")))
	s.Acquire(sqltest.TTL)
}
