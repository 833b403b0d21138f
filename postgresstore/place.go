package postgresstore

import (
	"context"
	"errors"
	"strings"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// WithSchema says in which schema the elections lie, so that no search_path decides where this
// instance looks. [SchemaIn] creates the tables there. What a leader writes, it then commits by
// [Store.Commit].
func WithSchema(name string) Option {
	return func(t *table) {
		t.given = &name
		t.found.Store(&place{schema: quote(name)})
	}
}

// place is where the tables are. Each statement names their schema, since another connection may have
// another search_path.
type place struct {
	schema string // quoted

	// doubtful is where the search_path was changed on the connection that led there. Perhaps each
	// connection is changed so when it is opened. Or another program did that to this one, and a pooler
	// has passed it on: then the first connection that nobody has changed leads to the right place.
	doubtful bool

	// Where a doubtful place was left for this one: when, by the server's clock, and what to change.
	since   time.Time
	warning string
}

const find = `SELECT relnamespace::regnamespace::text, (SELECT setting <> reset_val FROM pg_settings WHERE name = 'search_path')
	FROM pg_class WHERE oid = 'leader_elections'::regclass`

// in puts the schema into a statement.
func (p *place) in(statement string) string {
	if !p.doubtful {
		statement = strings.ReplaceAll(statement, elsewhere, "false")
	}
	return in(p.schema, statement)
}

// place returns where the search_path of the first connection leads. The Store stays there, unless that
// is doubtful.
func (t *table) place(ctx context.Context) (*place, error) {
	if t.found.Load() == nil {
		var p place
		if err := t.db.QueryRowContext(ctx, find).Scan(&p.schema, &p.doubtful); err != nil {
			return nil, t.closed(ctx, err)
		}
		t.found.CompareAndSwap(nil, &p)
	}
	return t.found.Load(), nil
}

// closed tells tables that are missing from those in a schema that the user may not use: to the search_path,
// they look the same.
func (t *table) closed(ctx context.Context, err error) error {
	var schema string
	const hidden = `SELECT relnamespace::regnamespace FROM pg_class WHERE relname = 'leader_elections' AND NOT has_schema_privilege(relnamespace, 'USAGE')
		AND position(relnamespace::regnamespace::text IN current_setting('search_path')) > 0`
	if state(err) != noTable || t.db.QueryRowContext(ctx, hidden).Scan(&schema) != nil {
		return err
	}
	return &contract.ConfigurationError{
		Problem: "postgres: the user may not use the schema " + schema + ", where the tables of the elections are",
		Remedy:  "execute GRANT USAGE ON SCHEMA " + schema + " TO the user, as the schema's owner", Err: err,
	}
}

// row executes a statement, and scans the one row that it returns.
func (t *table) row(ctx context.Context, statement string, args []any, into ...any) error {
	p, err := t.place(ctx)
	if err != nil {
		return err
	}
	return t.db.QueryRowContext(ctx, p.in(statement), args...).Scan(into...)
}

func (t *table) execute(ctx context.Context, statement string, args ...any) error {
	p, err := t.place(ctx)
	if err == nil {
		_, err = t.db.ExecContext(ctx, p.in(statement), args...)
	}
	return err
}

var errMoved = errors.New("connections have different search_paths, which lead to elections in different schemas: give the schema to all instances")

// move goes from a doubtful place to the right one. What was begun in the old one has failed.
func (t *table) move(to string, now time.Time) error {
	if from := t.found.Load(); from.doubtful { // else another call was faster
		t.found.CompareAndSwap(from, &place{schema: to, since: now, warning: "connections have different search_paths, which lead to elections in the schemas " + from.schema + " and " + to +
			": give the schema to all instances, by postgresstore.WithSchema, or by schema=NAME in the URL of leader"})
	}
	return errMoved
}

// Renew is as contract.Store says. A lease of a place that was left keeps nobody out.
func (s *Store) Renew(ctx context.Context, lease contract.Lease) (contract.State, error) {
	if p := s.table.found.Load(); p != nil && lease.Since.Before(p.since) {
		return contract.State{Verdict: contract.Lost, Warning: p.warning}, nil
	}
	return s.base.Renew(ctx, lease)
}

// Locate is as register.Locator says: when the server was started, and the database with the schema.
func (t *table) Locate(e register.Entry) contract.Location {
	at := contract.Location{Server: serverOf(e.Version)}
	if database, ok := t.database.Load().(string); ok {
		at.Database = database + "." + strings.Trim(t.found.Load().schema, `"`) // PostgreSQL quotes only where it must
	}
	return at
}
