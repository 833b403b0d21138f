//go:build linux || darwin

package sqlfaults

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq" // the driver "postgres"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

type postgresServer struct{ *postgrestest.Server }

func startPostgres(t *testing.T) server {
	return postgresServer{postgrestest.Start(t, "max_connections=500")}
}

func (postgresServer) driver() string { return "pgx" }

func (postgresServer) url(user, address, name string) string {
	return "postgres://" + user + "@" + address + "/" + name + "?sslmode=disable"
}

func (s postgresServer) create(t *testing.T, name string) (*sql.DB, sqltest.Store) {
	sqltest.Execute(t, sqltest.Open(t, "pgx", s.URL()), "CREATE DATABASE "+name)
	db := sqltest.Open(t, "pgx", s.url("postgres", s.Addr(), name))
	must.Succeed(t, postgresstore.CreateTables(t.Context(), db))
	return db, postgresstore.New(db)
}

func (s postgresServer) connect(d *database, address string, c client) (*sql.DB, contract.Store) {
	url := s.url(d.currentUser(), address, d.name)
	if c.usesPQ {
		db, err := sql.Open("postgres", url)
		must.Succeed(d, err)
		return db, postgresstore.New(db, pgxlisten.To(url))
	}
	config, err := pgx.ParseConfig(url)
	must.Succeed(d, err)
	db := stdlib.OpenDB(*config, stdlib.OptionBeforeConnect(func(_ context.Context, config *pgx.ConnConfig) error {
		config.User = d.currentUser()
		return nil
	}))
	if c.listensOnPool {
		return db, postgresstore.New(db, pgxlisten.On(db))
	}
	return db, postgresstore.New(db, pgxlisten.To(url))
}

// slowCommits adds triggers that sleep once in each commit that would wait for the disk. The
// transaction keeps its locks in the meantime.
func (postgresServer) slowCommits(d *database, delay time.Duration) {
	d.execute(fmt.Sprintf(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF current_user <> 'postgres' AND current_setting('synchronous_commit') <> 'off'
			AND current_setting('test.slept', true) IS DISTINCT FROM 'yes'
		THEN PERFORM set_config('test.slept', 'yes', true), pg_sleep(%f);
		END IF;
		RETURN NULL;
	END $$`, delay.Seconds()))
	for _, table := range []string{"leader_events", "leader_candidates", "leader_elections"} {
		d.execute(`CREATE CONSTRAINT TRIGGER slow AFTER INSERT OR UPDATE OR DELETE ON ` + table + `
			INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION slow()`)
	}
}

func (postgresServer) refuseLogins(d *database) {
	d.execute("ALTER USER " + d.currentUser() + " CONNECTION LIMIT 0")
}

func (postgresServer) addUser(user string) string {
	return "CREATE USER " + user + ";" + postgresstore.Grants(user)
}

func (postgresServer) dropUser(user string) string {
	return "DROP OWNED BY " + user + "; DROP USER " + user
}

func (postgresServer) lockTable(table string) string { return "BEGIN; LOCK " + table }

func (postgresServer) lockRow(election string) string {
	return "BEGIN; SELECT 1 FROM leader_elections WHERE key = '" + election + "' FOR UPDATE"
}

// grantsPerStatement relies on the transaction ID. Heartbeats don't write to leader_terms.
func (postgresServer) grantsPerStatement() string {
	return "SELECT count(*) AS n FROM leader_terms GROUP BY xmin::text"
}

func (s postgresServer) laggingReplica(t *testing.T) (server, func()) {
	replica := s.Backup(true)
	replica.Restart()
	db := sqltest.Open(t, "pgx", replica.URL())
	sqltest.Execute(t, db, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
	return postgresServer{replica}, replica.Promote
}
