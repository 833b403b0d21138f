//go:build linux || darwin

package postgresstore_test

import (
	"testing"

	"example.com/leaderelection/internal/testkit/sqltest"
)

// Rails sorts the columns in schema.rb.
func TestTablesMayHaveSortedAndAdditionalColumns(t *testing.T) {
	t.Parallel()
	const createdAt = "created_at timestamptz NOT NULL DEFAULT now()"
	db := open(t, "pgx", newDatabase(t))
	execute(t, db,
		`CREATE TABLE leader_elections (`+createdAt+`, key text PRIMARY KEY, record json NOT NULL, server text, stamped timestamptz)`,
		`CREATE TABLE leader_terms (`+createdAt+`, key text PRIMARY KEY, term bigint NOT NULL)`,
		`CREATE TABLE leader_candidates (`+createdAt+`, id text, key text, listener text NOT NULL,
			priority integer NOT NULL, until timestamptz NOT NULL, PRIMARY KEY (key, id))`,
		`CREATE TABLE leader_events (at timestamptz NOT NULL, `+createdAt+`, event json NOT NULL, key text,
			number bigint GENERATED ALWAYS AS IDENTITY, PRIMARY KEY (key, number))`)
	sqltest.WritesAllTables(newFixtureOn(t, db, "jobs"))
}
