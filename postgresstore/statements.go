package postgresstore

// A server is known by when it started. One that was restarted, a replica that was promoted, and a
// backup that was restored have started at another moment, and may have lost commits.
//
// A row is known by the transaction that wrote it (xmin). One that somebody has copied or edited
// has another xmin than the one in its column server.
//
// The row with an empty key is a mark. Who asks puts it there if it is missing, or not this
// server's own. Since then, no record was lost without the mark. That says nothing of a record which others
// have written after it, as logical replication does: a newer one may be where it came from. Where server is
// NULL, a candidate has written, but not for the server to answer for it.
const (
	here  = `extract(epoch FROM pg_postmaster_start_time())::text`
	mine  = here + ` || '/' || pg_current_xact_id()::xid::text`               // the column server of what is being written
	knows = `coalesce(e.server = ` + here + ` || '/' || e.xmin::text, false)` // the server has lost nothing since e was stamped

	version = `CASE WHEN ` + elsewhere + ` THEN '` + leadsTo + `' || (SELECT relnamespace::regnamespace FROM pg_class WHERE oid = to_regclass('leader_elections'))
		ELSE e.xmin::text || '/' || ` + here + ` END`
	age = `coalesce((extract(epoch FROM clock_timestamp() - e.stamped) * 1e6)::bigint, -1)`

	// elsewhere is true on a connection that leads to other tables than e by a search_path that nobody has
	// changed. Its version tells where, and no change has that version. Only a doubtful place looks.
	elsewhere = `to_regclass('leader_elections') <> e.tableoid AND (SELECT setting = reset_val FROM pg_settings WHERE name = 'search_path')`
	leadsTo   = "in "

	// load reads the record of $1.
	load = `SELECT coalesce(` + version + `, '/' || coalesce(mark.version, ` + here + `)), coalesce(e.record::text, '{}'),
		` + age + `, ` + knows + `, CASE WHEN mark.knows AND (` + knows + ` OR e.server IS NULL OR age(e.xmin) >= mark.written) THEN greatest(mark.age, 0) END, clock_timestamp(),
		pg_is_in_recovery(), current_setting('transaction_read_only')::bool, current_database()::text
		FROM (SELECT) AS one LEFT JOIN leader_elections e ON e.key = $1
		LEFT JOIN (SELECT ` + version + ` AS version, ` + knows + ` AS knows, ` + age + ` AS age, age(xmin) AS written FROM leader_elections e WHERE key = '') mark ON true`

	mark = `INSERT INTO leader_elections AS e (key, record, stamped, server) VALUES ('', '{}', clock_timestamp(), ` + mine + `)
		ON CONFLICT (key) DO UPDATE SET stamped = excluded.stamped, server = excluded.server WHERE NOT ` + knows

	// shouldLeave is true at a replica. If $1, it is also true at a primary whose server or database is set to
	// read-only, and if $2 as well, in any read-only session.
	shouldLeave = `SELECT pg_is_in_recovery() OR $1 AND setting::bool AND ($2 OR source NOT IN ('user', 'database user', 'client', 'session'))
		FROM pg_settings WHERE name = 'default_transaction_read_only'`

	// attend returns how many candidates there are. It keeps a listener that is known: the candidate may watch by another
	// Store. It deletes those who are gone.
	attend = `WITH gone AS (DELETE FROM leader_candidates WHERE ctid IN (SELECT ctid FROM leader_candidates
				WHERE key = $1 AND id <> $2 AND until < clock_timestamp() LIMIT 1000 FOR UPDATE SKIP LOCKED)),
			entered AS (INSERT INTO leader_candidates AS c VALUES ($1, $2, $3, clock_timestamp() + $5::bigint * interval '1 microsecond', $4)
				ON CONFLICT (key, id) DO UPDATE SET priority = excluded.priority, until = excluded.until,
					listener = coalesce(nullif(excluded.listener, ''), c.listener))
		SELECT 1 + count(*) FROM leader_candidates WHERE key = $1 AND id <> $2 AND until > clock_timestamp()`

	// written is what a Swap returns. A commit must survive the server's crash, and be on a synchronous
	// replica, also where others don't wait for that.
	written = ` RETURNING ` + result
	result  = version + ` AS version, ` + age + ` AS age, ` + knows + ` AS knows, clock_timestamp() AS now,
		CASE WHEN current_setting('synchronous_commit') IN ('off', 'local') THEN set_config('synchronous_commit', 'on', true) END AS durable`

	// Both write the record $3 if the version is still $2. If $4, it is stamped, as by a heartbeat.
	update = `UPDATE leader_elections AS e SET record = $3::text::json, stamped = CASE WHEN $4 THEN clock_timestamp() ELSE stamped END,
			server = CASE WHEN $4 OR ` + knows + ` THEN ` + mine + ` END
		WHERE key = $1 AND ` + version + ` = $2` + written
	insert = `INSERT INTO leader_elections AS e (key, record, stamped, server)
		SELECT $1, $3::text::json, CASE WHEN $4 THEN clock_timestamp() END, CASE WHEN $4 THEN ` + mine + ` END
		WHERE $2 = '/' || coalesce((SELECT ` + version + ` FROM leader_elections e WHERE key = ''), ` + here + `)
		ON CONFLICT (key) DO NOTHING` + written

	// listening is of a candidate whose process listens. The view pg_stat_activity says the same, and PostgreSQL
	// takes longer to plan with it, in the middle of a handover.
	listening = `listener <> '' AND listener IN (SELECT application_name FROM pg_stat_get_activity(NULL))`

	// termed has Commit refuse what terms before $5 write. So nobody leads before that is done. It follows lead, and an
	// update or insert.
	lead   = `WITH swapped AS (`
	termed = `), termed AS (
			INSERT INTO leader_terms SELECT $1, $5::bigint FROM swapped
			WHERE NOT EXISTS (SELECT FROM leader_terms WHERE key = $1 AND term = $5::bigint)
			ON CONFLICT (key) DO UPDATE SET term = excluded.term)
		SELECT * FROM swapped`

	// publish writes the events $2, and deletes what nobody needs any more. An event is left out if its number is taken:
	// after logical replication, numbers begin at 1 again. The candidates $3 are told. Of a vacancy ($4), so are a few of
	// those who have asked last. Nobody waits for the disk.
	publish = `WITH noted AS (
			INSERT INTO leader_events (key, at, event) SELECT $1, clock_timestamp(), event FROM json_array_elements($2::text::json) AS event
			ON CONFLICT DO NOTHING
		), forgotten AS (
			DELETE FROM leader_events WHERE key = $1
				AND number < (SELECT number FROM leader_events WHERE key = $1 ORDER BY number DESC OFFSET 1000 LIMIT 1)
		), concerned AS (SELECT json_array_elements_text($3::text::json) AS id UNION
			(SELECT id FROM leader_candidates WHERE $4 AND key = $1 AND until > clock_timestamp() AND ` + listening + ` ORDER BY until DESC LIMIT 5))
		SELECT count(pg_notify('` + Channel + `', $1 || E'\n' || id)), set_config('synchronous_commit', 'off', true) FROM concerned`

	// beats is update for many heartbeats, in JSON: those whose rows are free, so that nobody's lock on one of them stops them all.
	beats = `WITH free AS (SELECT e.key, h."Record" AS record FROM json_to_recordset($1::text::json) AS h ("Key" text, "Version" text, "Record" text)
			JOIN leader_elections e ON e.key = h."Key" AND ` + version + ` = h."Version" FOR UPDATE OF e SKIP LOCKED)
		UPDATE leader_elections AS e SET record = free.record::json, stamped = clock_timestamp(), server = ` + mine + `
		FROM free WHERE e.key = free.key RETURNING e.key, ` + result

	// erase deletes an election, if the version is still $2. Not every user may delete from the first two
	// tables; then update empties the record, and eraseRest deletes what lies beside it.
	erase = `WITH gone AS (DELETE FROM leader_elections AS e WHERE key = $1 AND ` + version + ` = $2 RETURNING key),
		terms AS (DELETE FROM leader_terms WHERE key IN (SELECT key FROM gone)),
		events AS (DELETE FROM leader_events WHERE key IN (SELECT key FROM gone)),
		candidates AS (DELETE FROM leader_candidates WHERE key IN (SELECT key FROM gone))
		SELECT count(*) FROM gone`
	eraseRest = `WITH events AS (DELETE FROM leader_events WHERE key = $1) DELETE FROM leader_candidates WHERE key = $1`

	hears = `SELECT EXISTS (SELECT FROM leader_candidates WHERE key = $1 AND id = $2 AND ` + listening + `)`

	leave = `DELETE FROM leader_candidates WHERE key = $1 AND id = $2 AND listener IN ($3, '')`

	notify = `SELECT pg_notify('` + Channel + `', $1)`

	// echo notifies the listener $1 that the pool leads to this server, and whether its name is visible here.
	echo = `SELECT pg_notify('` + Channel + `', concat_ws(' ', listener, ` + here + `, (` + listening + `)::text))
		FROM (SELECT $1::text AS listener) AS own`

	// books are two lists in JSON: who has asked last comes first, and what has happened last. What no election
	// has written is left out. An event is unpacked only if it is small as it is stored: it may be a hundred times as large.
	books = `SELECT coalesce((SELECT json_agg(c) FROM (SELECT id AS "ID", priority AS "Priority", until AS "Until"
			FROM leader_candidates WHERE key = $1 AND until > clock_timestamp() AND isfinite(until) ORDER BY until DESC LIMIT 10000) c), '[]')::text,
		coalesce((SELECT json_agg(e) FROM (SELECT at AS "At", event AS "Event"
			FROM leader_events WHERE key = $1 AND isfinite(at)
				AND CASE WHEN pg_column_size(event) < 10000 THEN octet_length(event::text) < 100000 END ORDER BY number DESC LIMIT $2) e), '[]')::text`

	// list selects the records after the key $2 that were not stamped in the last $1 microseconds.
	list = `SELECT key, record::text FROM leader_elections
		WHERE key > $2 AND (stamped IS NULL OR stamped <= clock_timestamp() - $1::bigint * interval '1 microsecond')`

	// listDue selects the first $3 of them whose Keep has passed too. It finds Keep by a pattern, because the
	// JSON operators fail on a record that has a name with a NUL byte.
	listDue = list + ` AND (stamped IS NULL OR extract(epoch FROM stamped) +
			coalesce(substring(record::text FROM '"Keep": ?([0-9]{1,19})')::float8 / 1e9, 0) <= extract(epoch FROM clock_timestamp()))
		ORDER BY key LIMIT $3`
)
