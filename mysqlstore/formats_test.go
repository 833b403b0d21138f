//go:build linux || darwin

package mysqlstore_test

import (
	"crypto/rand"
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/formats"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/mysqlstore"
)

func TestStoredFormats(t *testing.T) {
	t.Parallel()
	server := start(t)
	formats.Election(t, "mysql.sql", func(t *testing.T) formats.Server {
		name := "of_" + rand.Text()
		execute(t, admin(t, server), "CREATE DATABASE "+name)
		db := open(t, "root@tcp("+server.Addr()+")/"+name+"?multiStatements=true")
		must.Succeed(t, mysqlstore.CreateTables(t.Context(), db))
		save := func() []byte {
			dump := strings.TrimSpace(mysqlstore.Schema) + "\n"
			for _, table := range []string{"leader_elections", "leader_terms", "leader_candidates", "leader_events"} {
				dump += rowsOf(t, db, table)
			}
			return []byte(dump)
		}
		load := func(dump []byte) {
			execute(t, db, mysqlstore.Drop, string(dump), mysqlstore.Schema) // Schema runs last, as in an upgrade
		}
		return formats.Server{Store: mysqlstore.New(db), Save: save, Load: load, ListsFollowers: true}
	})
}

// rowsOf returns INSERT statements for a table's rows.
func rowsOf(t *testing.T, db *sql.DB, table string) (statements string) {
	t.Helper()
	rows, err := db.Query("SELECT * FROM " + table + " ORDER BY 1, 2")
	must.Succeed(t, err)
	defer func() { _ = rows.Close() }()
	columns, err := rows.Columns()
	must.Succeed(t, err)
	for rows.Next() {
		values, into := make([]sql.NullString, len(columns)), make([]any, len(columns))
		for i := range values {
			into[i] = &values[i]
		}
		must.Succeed(t, rows.Scan(into...))
		texts := make([]string, len(values))
		for i, value := range values {
			texts[i] = "NULL"
			if value.Valid {
				texts[i] = mysqlstore.Interpolate("?", value.String)
			}
		}
		statements += fmt.Sprintf("INSERT INTO %s VALUES (%s);\n", table, strings.Join(texts, ", "))
	}
	must.Succeed(t, rows.Err())
	return statements
}
