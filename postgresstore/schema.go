package postgresstore

import (
	"context"
	"database/sql"
	_ "embed"
	"fmt"
	"strings"

	"example.com/leaderelection/contract"
)

// Schema creates the tables. Execute it with your migrations: the second time it does nothing. It takes
// a user who may create tables, also if they are there. When the program starts, call [CreateTables] instead.
//
//go:embed schema.sql
var Schema string

// CreateTables executes [Schema], unless the search_path leads to the tables. Then it only reads: it also works
// for a user with the [Grants], and on a server that is read-only.
//
// With pgx, it also returns nil if the URL has target_session_attrs, and no server fits that, as during a failover. The
// election waits for one, and reports tables that are missing.
func CreateTables(ctx context.Context, db *sql.DB) error {
	var there bool
	err := db.QueryRowContext(ctx, `SELECT every(to_regclass('leader_' || name) IS NOT NULL)
		FROM unnest(ARRAY['elections', 'terms', 'candidates', 'events']) AS name`).Scan(&there)
	if err == nil && !there {
		_, err = db.ExecContext(ctx, Schema)
	}
	switch {
	case err == nil, strings.Contains(err.Error(), "ValidateConnect failed"): // of pgx
		return nil
	case state(err) == denied && strings.Contains(err.Error(), "for schema"):
		return &contract.ConfigurationError{
			Problem: "postgres: a table of the elections is missing, and the user may not create it",
			Remedy:  "execute postgresstore.Schema and Grants(user) as the database's owner. `leader schema --grant USER` prints both", Err: err,
		}
	default:
		return fmt.Errorf("create the tables of elections: %w", explain(err))
	}
}

// SchemaIn creates the tables in a schema, for [WithSchema], and the schema too if it is missing.
func SchemaIn(schema string) string {
	name := quote(schema)
	lock, tables, _ := strings.Cut(Schema, "\n\n")
	lock = strings.Replace(lock, "current_schema()", literal(schema), 1)
	// CREATE SCHEMA IF NOT EXISTS is refused to the owner of a schema who may not create others.
	create := "BEGIN IF to_regnamespace(" + literal(name) + ") IS NULL THEN CREATE SCHEMA " + name + "; END IF; END"
	return lock + "\nDO " + literal(create) + ";\n\n" + in(name, tables)
}

// Drop removes the tables, with all elections. Stop their instances before.
const Drop = `DROP TABLE IF EXISTS leader_elections, leader_terms, leader_candidates, leader_events;
`

// DropIn removes those of [SchemaIn], and leaves the schema.
func DropIn(schema string) string { return in(quote(schema), Drop) }

// Grants is what a user needs of the tables to take part in elections, and no more.
func Grants(user string) string { return grants("", user) }

// GrantsIn is the same for the tables of [SchemaIn].
func GrantsIn(schema, user string) string {
	return "GRANT USAGE ON SCHEMA " + quote(schema) + " TO " + quote(user) + ";\n" + grants(quote(schema), user)
}

func grants(schema, user string) string {
	to := " TO " + quote(user) + ";\n"
	return in(schema, "GRANT SELECT, INSERT, UPDATE, DELETE ON leader_elections, leader_terms, leader_candidates") + to +
		in(schema, "GRANT SELECT, INSERT, DELETE ON leader_events") + to
}

// in names the schema, already quoted, of each table in a statement: of what begins with leader_ after
// a space. Without one, the search_path decides.
func in(schema, statement string) string {
	if schema == "" {
		return statement
	}
	return strings.ReplaceAll(statement, " leader_", " "+schema+".leader_")
}

func quote(name string) string   { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
func literal(text string) string { return `'` + strings.ReplaceAll(text, `'`, `''`) + `'` }
