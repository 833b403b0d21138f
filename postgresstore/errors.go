package postgresstore

import (
	"errors"
	"fmt"
	"strings"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/dialerr"
)

const (
	// serializationFailure is the SQLSTATE of a statement that others have overtaken, where the
	// default isolation level is a high one.
	serializationFailure = "40001"
	readOnly             = "25006" // of one that writes, at a replica or in read-only mode
	denied               = "42501" // of one that the user lacks a privilege for
	noTable              = "42P01" // of one that names a table which the search_path doesn't lead to
)

// state returns the SQLSTATE of an error, "" if it has none. Drivers agree on that method.
func state(err error) string {
	if coded := (interface{ SQLState() string })(nil); errors.As(err, &coded) {
		return coded.SQLState()
	}
	return ""
}

// permanent lists the answers that retrying can't mend, by their SQLSTATE or a part of their text, or both. The
// first that fits counts. All else is an unknown outcome.
var permanent = []struct{ state, text, problem, remedy string }{
	{"", "prepared statement", pooled, unprepared},
	{"22P02", "", pooled, unprepared}, // the arguments were for another statement
	{"08P01", "bind message", pooled, unprepared},
	{noTable, "", "a table of the elections is missing, or not in the search_path",
		"execute postgresstore.Schema once, or SchemaIn, as a user who may create tables. `leader schema` prints it, with --schema NAME for a URL with schema=NAME"},
	{denied, "row-level security", "row level security keeps the user from the elections",
		"execute ALTER TABLE … DISABLE ROW LEVEL SECURITY for the four tables whose names begin with leader_, or add policies that let the user see and write all rows"},
	{denied, "for schema", "the user may not use the schema with the tables of the elections",
		"execute GRANT USAGE ON SCHEMA … TO the user, as the schema's owner"},
	{denied, "", "the user lacks a privilege on the tables of the elections",
		"execute postgresstore.Grants(user), or GrantsIn, as their owner. `leader schema --grant USER` prints it, with --schema NAME for a URL with schema=NAME"},
	{"42703", "", "a table of the elections is another version's", "compare it with postgresstore.Schema"},
	{"42883", "", "the server lacks a function that the elections need", "use PostgreSQL 13 or newer"},
	{"28P01", "", "PostgreSQL refuses the password, or got none", "set the right one in the URL"},
	{"28000", "no encryption", "PostgreSQL lets nobody in without TLS, or not this user", "add sslmode=verify-full to the URL, and see pg_hba.conf"},
	{"28000", "", "PostgreSQL refuses the user", "see the user name in the URL, and pg_hba.conf"},
	{"3D000", "", "there is no such database", "see the database's name in the URL, or create it"},
	{"42704", "unrecognized configuration parameter", unknownParameter, "remove it from the URL"},
	{"", "unsupported startup parameter", unknownParameter, "remove it from the URL, or add it to ignore_startup_parameters of pgbouncer"},
}

const (
	pooled     = "a pooler such as pgbouncer gives each transaction another connection, and the driver prepares statements"
	unprepared = "add default_query_exec_mode=exec to the URL (pgx), or binary_parameters=yes (lib/pq)"
)

const unknownParameter = "the URL has a parameter that the server does not know"

// byTLS is a driver's client. All it knows is from a URL.
var byTLS = dialerr.Client{
	Store:       "PostgreSQL",
	CAs:         "the file sslrootcert=FILE in the URL",
	Name:        "sslmode=verify-ca in the URL, which takes any name",
	Certificate: "sslcert=FILE and sslkey=FILE in the URL",
	Plaintext:   "write sslmode=disable into the URL",
	Encrypted:   "write sslnegotiation=direct into the URL, if it is PostgreSQL",
}

// explain makes a *contract.ConfigurationError of what retrying can't mend.
func explain(err error) error {
	if err == nil {
		return nil
	}
	if err = dialerr.OfAll(err, explainOne); isMistake(err) {
		return err
	}
	return fmt.Errorf("postgres: %w", err)
}

func isMistake(err error) bool {
	mistake := (*contract.ConfigurationError)(nil)
	return errors.As(err, &mistake)
}

// explainOne is for one attempt to connect, or one statement.
func explainOne(err error) error {
	code := state(err)
	if code == "" || code == "28000" { // else a text about certificates is of something that PostgreSQL has tried
		err = byTLS.Explain(err)
	}
	if isMistake(err) {
		return err
	}
	for _, known := range permanent {
		if (known.state == "" || known.state == code) && strings.Contains(err.Error(), known.text) {
			return &contract.ConfigurationError{Problem: "postgres: " + known.problem, Remedy: known.remedy, Err: err}
		}
	}
	return err
}
