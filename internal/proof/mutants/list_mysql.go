package main

const (
	mysqlStatements = "mysqlstore/statement.go"
	mysqlRegister   = "mysqlstore/register.go"
)

// mysqlMutants have MySQL swap what it should not, or forget without a sign.
var mysqlMutants = []mutant{
	{"MySQL swaps what others have written",
		in(mysqlStatements, " AND e.version = ? AND ", " AND (e.version = ? OR e.stamped) AND "), mysql("Conformance")},
	{"MySQL swaps what another server has written",
		in(mysqlStatements, "here + ` = ? AND", "`? <> '' AND"), mysql("F12Restart")},
	{"a dump that is restored in MySQL is as good as what was there",
		in(mysqlStatements, "(SELECT UNIX_TIMESTAMP(create_time) FROM", "(SELECT COUNT(*) FROM"), mysql("F12Dump")},
	{"a restart of MySQL goes unnoticed",
		in(mysqlStatements, "CAST(UNIX_TIMESTAMP() - (", "CAST(0 * ("), mysql("F12Restart")},
	{"an empty MySQL has lost nothing",
		in(mysqlRegister, "if marked && ", "if e.Memory = register.Forever; false && "), mysql("F15")},
	{"what replication has brought to MySQL is the latest",
		in(mysqlRegister, "stamped.Int64 <= since.Int64", "stamped.Valid"), mysql("F12Record")},
	{"a replica of MySQL tells who leads",
		in(mysqlRegister, "case !isPrimary:", "case !isPrimary && !commits:"), mysql("F13")},
	{"an administrator renews on a read-only MySQL",
		in(mysqlStatements, "@@autocommit AND ` + primary", "@@autocommit`"), mysql("F13ReadOnly")},
	{"an administrator attends on a read-only MySQL",
		in("mysqlstore/books.go", "== nil && is", "== nil"), mysql("F13ReadOnly")},
	{"read_only of MariaDB is taken for a number",
		in(mysqlStatements, "CONCAT(@@read_only) IN ('0', 'OFF')", "NOT @@read_only"), mysql("F13ReadOnly")},
	{"a replica of MySQL marks itself",
		in(mysqlStatements, "e.server = ? WHERE e.election = '' AND NOT (e.server <=> ?) AND ` + asRead",
			"e.server = ` + here + ` WHERE e.election = '' AND NOT (e.server <=> ?) AND ? = ?`"), mysql("F13ReplicaOf")},
	{"a former primary of MySQL doesn't hear that a term was taken over",
		in(mysqlRegister, "e.Warning = t.vouched(", "e.Source, e.Warning = e.Term, t.vouched("), mysql("F13ReplicaOf")},
	{"a replica of MySQL doesn't hear that a term begins",
		in(mysqlRegister, "change.Stamped && change.Source != change.Term", "change.Stamped && change.Source == nil"), mysql("F13ReplicaOf")},
	{"a former primary of MySQL keeps its versions",
		in(mysqlStatements, "NULL, e.version = ?", "NULL, e.told = LENGTH(?)"), mysql("F13ReplicaOf")},
	{"a replica of MariaDB goes by the primary's id",
		in(mysqlStatements, "@@global.server_id", "@@server_id"), mysql("F13ReplicaOf")},
	{"a name has the bytes of MySQL's session",
		in(mysqlStatements, `"_binary " + `, ""), mysql("Elections/CharacterSets")},
	{"a grant in MySQL doesn't tell Commit",
		in(mysqlRegister, "change.Leads && change.Source != change.Term", "change.Leads && change.Source == nil"), mysql("Commit")},
	{"the next term doesn't wait for a checked commit in MySQL",
		in("mysqlstore/commit.go", " LOCK IN SHARE MODE", ""), mysql("Commit")},
	{"a commit that was checked in MySQL may wait for ever",
		in("mysqlstore/commit.go", "wait_timeout */ = 5", "wait_timeout */ = 500"), mysql("Commit")},
	{"MySQL confirms what it doesn't commit",
		in(mysqlRegister, "case !commits:", "case false:", "isPrimary, commits bool", "isPrimary bool; var commits = new(bool)", "&isPrimary, &commits", "&isPrimary, commits"), mysql("F18Start")},
}
