package mysqlstore

import (
	"context"
	"database/sql"
	_ "embed"
	"fmt"
	"strings"

	"example.com/leaderelection/contract"
)

// Schema creates the tables, for your migrations. It has several statements: drivers execute them only
// with multiStatements=true. [CreateTables] needs no such setting.
//
//go:embed schema.sql
var Schema string

// Drop removes the tables, with all elections. Stop their instances before.
const Drop = `DROP TABLE IF EXISTS leader_elections, leader_terms, leader_candidates, leader_events;
`

var tableNames = []string{"leader_elections", "leader_terms", "leader_candidates", "leader_events"}

// CreateTables creates the tables of [Schema] in db's database, which takes the privilege CREATE. If they are there, it
// only reads: then it also works for a user with the [Grants], and on a server that is read-only.
func CreateTables(ctx context.Context, db *sql.DB) error {
	var there int
	err := db.QueryRowContext(ctx, "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name IN ('"+
		strings.Join(tableNames, "', '")+"')").Scan(&there)
	for statement := range strings.SplitSeq(Schema, ";\n") {
		if _, create, found := strings.Cut(statement, "CREATE"); found && err == nil && there < len(tableNames) {
			_, err = db.ExecContext(ctx, "CREATE"+create)
		}
	}
	if number(err) == denied {
		return &contract.ConfigurationError{
			Problem: "mysql: the user doesn't see all tables of the elections, and lacks the privilege CREATE",
			Remedy:  "execute mysqlstore.Schema and Grants(user) as an administrator. `leader schema --mysql --grant USER` prints both", Err: err,
		}
	}
	if err != nil {
		return fmt.Errorf("mysql: create the tables of elections: %w", explain(err))
	}
	return nil
}

// Grants is what a user needs of the tables to take part in elections, and no more. The user is as MySQL names
// it: worker@'10.0.%'. Without a host, it may come from any. Quote a name that has an @ itself: 'me@example.com'.
func Grants(user string) string {
	name, host := user, "%"
	if at := strings.LastIndexByte(user, '@'); at >= 0 && !isQuoted(user) {
		name, host = user[:at], user[at+1:]
	}
	var grants strings.Builder
	for _, table := range tableNames {
		fmt.Fprintf(&grants, "GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO %s@%s;\n", table, account(name), account(host))
	}
	return grants.String()
}

const quotes = "'`\""

// isQuoted reports whether all of a text is in one pair of quotes.
func isQuoted(text string) bool {
	return strings.IndexAny(text, quotes) == 0 && strings.IndexByte(text[1:], text[0]) == len(text)-2
}

// account quotes a part of a user's name, unless it is quoted.
func account(part string) string {
	part, quote := strings.Trim(part, quotes), "'"
	if strings.Contains(part, `\`) { // in other quotes, sql_mode decides whether it is an escape
		quote = "`"
	}
	return quote + strings.ReplaceAll(part, quote, quote+quote) + quote
}
