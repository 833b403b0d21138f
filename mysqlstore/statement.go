package mysqlstore

import (
	"encoding/hex"
	"fmt"
	"strings"
)

// sentence writes values into a statement, in the place of each question mark. So it takes one round trip, and
// leaves nothing behind on the server. By the driver, that would depend on the parameters of the user's URL.
func sentence(statement string, values ...any) string {
	var text strings.Builder
	for _, value := range values {
		before, after, _ := strings.Cut(statement, "?")
		text.WriteString(before)
		switch value := value.(type) {
		case string:
			text.WriteString("_binary " + literal(value)) // else the session's character set decides what the bytes are
		case bool:
			text.WriteString(strings.ToUpper(fmt.Sprint(value)))
		default: // a number
			fmt.Fprint(&text, value)
		}
		statement = after
	}
	return text.String() + statement
}

// literal is a text that every server reads as the same one, whatever its sql_mode.
func literal(text string) string {
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '\'' || c == '\\' {
			return "x'" + hex.EncodeToString([]byte(text)) + "'"
		}
	}
	return "'" + text + "'"
}

// A server is known by its id and when it was started, and a table by when it was created. One that was
// restarted, a replica that was promoted, and a backup or dump that was restored differ, and may have lost
// commits. In its first second, a server may be taken for the one before, which crashed in that second, too: it
// has no name yet. MySQL and MariaDB keep the uptime in different places: each reads its own comment.
//
// With binlog_format=STATEMENT, each replica executes a statement anew, and here is its own name then. So no
// statement stores here, only the value that the client has read. Only the global id is a replica's own.
// For a statement from before its start, MySQL has an uptime of 20 digits, at which a replica would stop.
//
// Times are in microseconds. No time zone is in them: one may have the same hour twice.
const (
	here = `CONVERT(CONCAT(@@global.server_id, '/', CAST(UNIX_TIMESTAMP() - (SELECT NULLIF(variable_value, 0)` + uptime + `
		/*!80000 AND LENGTH(variable_value) < 20 */) AS SIGNED), '/', (SELECT UNIX_TIMESTAMP(create_time)` + table + `)) USING ascii)`
	table  = ` FROM information_schema.tables WHERE table_schema = <database> AND table_name = 'leader_elections'`
	uptime = ` FROM /*M! information_schema *//*!80000 performance_schema */.global_status WHERE variable_name = 'Uptime'`
	now    = `TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))`

	// primary is false where another server may have been promoted. The server itself refuses only ordinary users
	// then, so statements ask. Since MariaDB 12, read_only is a word, and each word counts as the number 0.
	primary = `(CONCAT(@@read_only) IN ('0', 'OFF') AND NOT @@innodb_read_only)`

	load = `SELECT s.here, s.now, ` + primary + `, @@autocommit, e.version, e.record, e.stamped, e.server, mark.stamped, mark.server
		FROM (SELECT ` + here + ` AS here, ` + now + ` AS now) AS s
		LEFT JOIN leader_elections e ON e.election = ? LEFT JOIN leader_elections mark ON mark.election = ''`

	// mark follows addRecord, for an empty name. Who asks puts it there if it is missing, or another server's. Since
	// then, no record was lost without the mark.
	mark = `UPDATE leader_elections e SET e.stamped = ` + now + `, e.server = ? WHERE e.election = '' AND NOT (e.server <=> ?) AND ` + asRead

	// disown is for replicas that execute statements anew, and so miss all changes of a record. One that has vouched
	// for the record or has its own mark, as a former primary does, takes that back. Elsewhere it does nothing.
	// NULLIF hides that from MySQL, which passes on no statement that it knows to be in vain. When the table was
	// created is left out: that may depend on the time zone.
	disown = `UPDATE leader_elections e SET e.server = NULL, e.version = ? WHERE e.election = ?
		AND NULLIF(SUBSTRING_INDEX(e.server, '/', 2), SUBSTRING_INDEX(?, '/', 2)) = SUBSTRING_INDEX(` + here + `, '/', 2)`

	// Both write a record if the version is still the same. The answer brings the time along.
	update  = `UPDATE leader_elections e SET ` + written
	elect   = `UPDATE leader_elections e JOIN leader_terms t ON t.election = e.election SET t.term = ?, ` + written
	written = `e.record = ?, e.version = ?, e.told = IF(?, ` + now + `, e.told), e.stamped = IF(?, LAST_INSERT_ID(` + now + `), e.stamped),
		e.server = IF(?, ?, e.server)` + unchanged

	unchanged = ` WHERE e.election = ? AND e.version = ? AND ` + asRead

	// asRead is true on the server that the client has read, while load would accept it. Without autocommit, the
	// server would forget what it has confirmed.
	asRead = here + ` = ? AND @@autocommit AND ` + primary

	addRecord = `INSERT IGNORE INTO leader_elections (election, record, version) VALUES (?, _binary '{}', ?)`
	addTerm   = `INSERT IGNORE INTO leader_terms VALUES (?, 0)`

	erase            = `DELETE e, t FROM leader_elections e LEFT JOIN leader_terms t ON t.election = e.election` + unchanged
	forgetEvents     = `DELETE FROM leader_events WHERE election = ?`
	forgetCandidates = `DELETE FROM leader_candidates WHERE election = ?`

	news = `SELECT election, told FROM leader_elections WHERE told > ` + now + ` - ?`

	attend = `INSERT INTO leader_candidates VALUES (?, ?, ?, ` + now + ` + ?) ON DUPLICATE KEY UPDATE priority = ?, until = ` + now + ` + ?`
	leave  = `DELETE FROM leader_candidates WHERE election = ? AND id = ?`
	absent = `DELETE FROM leader_candidates WHERE election = ? AND until < ` + now
	count  = `SELECT COUNT(*) FROM leader_candidates WHERE election = ? AND until > ` + now
	hears  = `SELECT COUNT(*) > 0 FROM leader_candidates WHERE election = ? AND id = ? AND until > ` + now

	note = `INSERT INTO leader_events (election, at, event) VALUES (?, ` + now + `, ?)`
	// old leaves the latest thousand.
	old = `DELETE e FROM leader_events e JOIN (SELECT number FROM leader_events WHERE election = ? ORDER BY number DESC LIMIT 1 OFFSET 1000) o
		ON e.number <= o.number WHERE e.election = ?`

	// What no election has written is left out.
	candidates = `SELECT id, priority, until FROM leader_candidates WHERE election = ? AND until > ` + now + ` ORDER BY until DESC LIMIT 10000`
	events     = `SELECT at, event FROM leader_events WHERE election = ? AND LENGTH(event) < 100000 ORDER BY number DESC LIMIT ?`

	// list selects the records after a key that were not stamped in the last so many microseconds.
	list = `SELECT election, record FROM leader_elections WHERE election > ? AND (stamped IS NULL OR stamped <= ` + now + ` - ?)`

	// listDue selects a page of them whose Keep has passed too. The cast reads the digits after the name of that
	// field, and yields 0 for a record without it.
	listDue = list + ` AND (stamped IS NULL OR stamped <= ` + now + ` - CAST(SUBSTRING_INDEX(record, ?, -1) AS SIGNED) DIV 1000)
		ORDER BY election LIMIT ?`
)
