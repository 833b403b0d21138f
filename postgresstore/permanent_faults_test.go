//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
)

// The error from Start names the problem and the fix.
func TestF18StartErrorsNameTheFix(t *testing.T) {
	other := newDatabase(t)
	before := map[string][]string{
		"no privileges":      {postgresstore.Schema},
		"row level security": {postgresstore.Grants("The Elector"), "ALTER TABLE leader_elections ENABLE ROW LEVEL SECURITY"},
		"no access to the schema in the search_path": {postgresstore.SchemaIn("closed")},
		"no CONNECT privilege":                       {"DO $$ BEGIN EXECUTE format('REVOKE CONNECT ON DATABASE %I FROM PUBLIC', current_database()); END $$"},
	}
	for _, step := range []struct{ what, url, remedy string }{
		{"no database", database(sharedServerURL(t), "none"), "database name"},
		{"no user", strings.Replace(sharedServerURL(t), "postgres@", "nobody@", 1), "user name"},
		{"no tables", electorURL(other), "`leader schema`"},
		{"no privileges", electorURL(other), "leader schema --grant"},
		{"row level security", electorURL(other), "CREATE POLICY"},
		{"no access to the schema in the search_path", electorURL(other) + "&search_path=closed", "GRANT USAGE ON SCHEMA closed"},
		{"an unknown parameter", electorURL(other) + "&hunter=2", "remove it from the URL"},
		{"no TLS", strings.Replace(electorURL(other), "sslmode=disable", "sslmode=require", 1), "does not speak TLS"},
		{"no CONNECT privilege", electorURL(other), "GRANT CONNECT"},
	} {
		execute(t, open(t, "pgx", other), before[step.what]...)
		t.Run(step.what, func(t *testing.T) {
			eachDriver(t, func(t *testing.T, driver string) {
				e, err := leaderelection.New(postgresstore.New(open(t, driver, step.url)), leaderelection.NewConfig("jobs"))
				must.Succeed(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
				defer cancel()
				err = e.Start(ctx)
				if _, ok := errors.AsType[*contract.ConfigurationError](err); !ok || !strings.Contains(err.Error(), step.remedy) {
					t.Errorf("got %v, want a ConfigurationError that mentions %q", err, step.remedy)
				}
			})
		})
	}
}

// Tables that were loaded from Rails's schema.rb lack the identity of leader_events.number.
func TestAdvisedStatementRestoresALostDefault(t *testing.T) {
	db := open(t, "pgx", newDatabase(t))
	execute(t, db, postgresstore.Schema, "ALTER TABLE leader_events ALTER number DROP IDENTITY",
		"INSERT INTO leader_events (key, number, at, event) VALUES ('old', 1000, now(), '{}')")
	store := postgresstore.New(db)
	pause := contract.AdminRequest{Kind: contract.RequestPause, By: "alice"}
	var configErr *contract.ConfigurationError
	for attempt := 0; attempt < 10 && configErr == nil; attempt++ { // after a stall, the event is skipped
		_, err := store.Administer(t.Context(), "jobs", pause)
		configErr, _ = errors.AsType[*contract.ConfigurationError](err)
	}
	if configErr == nil || !strings.Contains(configErr.Problem, "schema.rb") {
		t.Fatalf("got %v, want a ConfigurationError that mentions schema.rb", configErr)
	}
	execute(t, db, strings.Split(configErr.Remedy, "`")[1])
	_, err := store.Administer(t.Context(), "other", pause)
	must.Succeed(t, err)
	var next int
	must.Succeed(t, db.QueryRowContext(t.Context(), "SELECT nextval(pg_get_serial_sequence('leader_events', 'number'))").Scan(&next))
	if next <= 1000 {
		t.Errorf("the next event gets the number %d, want one above the existing 1000", next)
	}
}

func TestAdvisedPolicyAdmitsOnlyTheUser(t *testing.T) {
	url := newDatabase(t)
	owner := open(t, "pgx", url)
	execute(t, owner, postgresstore.Schema, postgresstore.Grants("The Elector"))
	tables := []string{"leader_elections", "leader_terms", "leader_candidates", "leader_events"}
	for _, table := range tables {
		execute(t, owner, "GRANT ALL ON "+table+" TO PUBLIC", "ALTER TABLE "+table+" ENABLE ROW LEVEL SECURITY")
	}
	runJob := func() error {
		config := leaderelection.NewConfig("jobs")
		config.LockTTL = 3 * time.Second
		config.HeartbeatInterval = time.Second
		e, err := leaderelection.New(postgresstore.New(open(t, "pgx", electorURL(url))), config)
		must.Succeed(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		_, err = e.Once(ctx, time.Hour, func(context.Context) error { return nil })
		return err
	}

	err := runJob()
	if err == nil || !strings.Contains(err.Error(), "`CREATE POLICY") {
		t.Fatalf("got %v, want an error that advises a policy", err)
	}
	advice := strings.Split(err.Error(), "`")[1]
	for _, table := range tables {
		execute(t, owner, strings.NewReplacer("leader_elections", table, "USER", `"The Elector"`).Replace(advice))
	}
	must.Succeed(t, runJob())

	var visible int
	other := open(t, "pgx", url+"&role=pg_monitor") // a role that every server has
	must.Succeed(t, other.QueryRow("SELECT count(*) FROM leader_elections").Scan(&visible))
	if visible != 0 {
		t.Errorf("another role sees %d elections, want none", visible)
	}
}

func TestAdvisedSchemaNeedsNoPgSettings(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	execute(t, open(t, "pgx", url), postgresstore.Schema, postgresstore.Grants("The Elector"), "REVOKE ALL ON pg_settings FROM PUBLIC")
	db := open(t, "pgx", electorURL(url))
	_, err := postgresstore.New(db).Read(t.Context(), contract.Candidate{Key: "jobs"})
	if !errkind.IsPermanent(err) || !strings.Contains(err.Error(), "WithSchema") {
		t.Errorf("got %v, want a ConfigurationError that advises WithSchema", err)
	}
	sqltest.WritesAllTables(newFixtureOn(t, db, "jobs", postgresstore.WithSchema("public")))
}

// The trigger imitates a server with German messages, because the machine may lack that locale.
func TestTranslatedPoolerErrorsAreExplainedAndRetried(t *testing.T) {
	t.Parallel()
	for code, message := range map[string]string{
		"26000": "vorbereitete Anweisung existiert nicht",
		"42P05": "vorbereitete Anweisung existiert bereits",
	} {
		db := open(t, "pgx", newDatabase(t))
		execute(t, db, postgresstore.Schema,
			`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE '`+message+`' USING ERRCODE = '`+code+`'; END$$`,
			`CREATE TRIGGER reject BEFORE INSERT ON leader_elections EXECUTE FUNCTION reject()`)
		_, err := postgresstore.New(db).Administer(t.Context(), "jobs", contract.AdminRequest{Kind: contract.RequestPause})
		if !errkind.IsRejection(err) || errkind.IsPermanent(err) || !strings.Contains(err.Error(), "default_query_exec_mode") {
			t.Errorf("%s: got %v, want a temporary rejection that advises default_query_exec_mode", code, err)
		}
	}
}

// pgbouncer uses one SQLSTATE for mistakes and for passing problems, so none of them is permanent.
func TestPoolerRejectionsAreExplainedAndRetried(t *testing.T) {
	for message, want := range map[string]string{
		"SASL authentication failed":        "user name or password",
		"password authentication failed":    "user name or password",
		"certificate authentication failed": "sslcert",
		"no such user":                      "auth_file",
		"no such database: typo":            "[databases]",
		"query_wait_timeout":                "postgres: FATAL: query_wait_timeout",
	} {
		reject := stdlib.OptionBeforeConnect(func(context.Context, *pgx.ConnConfig) error {
			return &pgconn.PgError{Severity: "FATAL", Code: "08P01", Message: message}
		})
		db := stdlib.OpenDB(pgx.ConnConfig{}, reject)
		_, err := postgresstore.New(db).Read(t.Context(), contract.Candidate{Key: "jobs"})
		if !errkind.IsRejection(err) || errkind.IsPermanent(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a temporary rejection with %q", message, err, want)
		}
		must.Succeed(t, db.Close())
	}
}

// The errors imitate those of servers that the tests cannot start.
func TestOtherDatabasesAreNamedAsUnsupported(t *testing.T) {
	for _, test := range []struct {
		code, message string
		isUnsupported bool
	}{
		{code: "0A000", message: `system column "xmin" is not supported yet`, isUnsupported: true},
		{code: "0A000", message: "advisory locks are not yet implemented", isUnsupported: true},
		{code: "0A000", message: "unimplemented: this syntax", isUnsupported: true},
		{code: "42703", message: `column "e.xmin" does not exist`, isUnsupported: true},
		{code: "42703", message: `column "ctid" does not exist`, isUnsupported: true},
		{code: "42883", message: "unknown function: pg_current_xact_id()", isUnsupported: true},
		{code: "0A000", message: "cached plan must not change result type"}, // PostgreSQL, after ALTER TABLE
	} {
		reject := stdlib.OptionBeforeConnect(func(context.Context, *pgx.ConnConfig) error {
			return &pgconn.PgError{Severity: "ERROR", Code: test.code, Message: test.message}
		})
		db := stdlib.OpenDB(pgx.ConnConfig{}, reject)
		_, err := postgresstore.New(db).Read(t.Context(), contract.Candidate{Key: "jobs"})
		namesThem := strings.Contains(err.Error(), "CockroachDB and YugabyteDB are not supported")
		if errkind.IsPermanent(err) != test.isUnsupported || namesThem != test.isUnsupported {
			t.Errorf("got %v; want a permanent error that names the databases: %t", err, test.isUnsupported)
		}
		if test.code == "42703" && !strings.Contains(err.Error(), "a view") {
			t.Errorf("got %v, want it to name a view too, for which PostgreSQL reports the same", err)
		}
		must.Succeed(t, db.Close())
	}
}

func TestF18NewRejectsInvalidConfiguration(t *testing.T) {
	for name, err := range map[string]error{
		"no database":          postgresstore.New(nil).Check(contract.Candidate{Key: "jobs"}),
		"a long name":          postgresstore.New(open(t, "pgx", "")).Check(contract.Candidate{Key: strings.Repeat("a", 1025)}),
		"an empty schema name": postgresstore.New(open(t, "pgx", ""), postgresstore.WithSchema("")).Check(contract.Candidate{Key: "jobs"}),
		"a long instance ID":   postgresstore.New(open(t, "pgx", "")).Check(contract.Candidate{ID: strings.Repeat("\x00", 257)}),
	} {
		if err == nil || !strings.Contains(err.Error(), "use") {
			t.Errorf("%s: got %v, want an error that says what to use", name, err)
		}
	}
}
