-- The tables of package postgresstore. To execute this again does nothing.
-- CREATE TABLE IF NOT EXISTS fails where two do it at once. Any user may hold the lock, so it is taken only if a table is missing.
SELECT pg_advisory_xact_lock(5077013420151217) WHERE 4 > (SELECT count(*) FROM pg_tables WHERE schemaname = current_schema()
	AND tablename IN ('leader_elections', 'leader_terms', 'leader_candidates', 'leader_events'));

CREATE TABLE IF NOT EXISTS leader_elections (
	key     text PRIMARY KEY, -- the election's name; '' is a mark that the server has lost nothing
	record  json NOT NULL,    -- who holds the lease, and for how long
	stamped timestamptz,      -- since when the record's durations count
	server  text              -- which has lost no record since
) WITH (fillfactor = 50);     -- room for heartbeats, so that they leave the index alone

CREATE TABLE IF NOT EXISTS leader_terms ( -- what Commit checks; heartbeats don't touch it
	key  text PRIMARY KEY,
	term bigint NOT NULL
);

CREATE TABLE IF NOT EXISTS leader_candidates (
	key      text,
	id       text,
	priority integer     NOT NULL,
	until    timestamptz NOT NULL, -- for so long it counts as present
	listener text        NOT NULL, -- the application_name of the connection that wakes it, '' for none
	PRIMARY KEY (key, id)
) WITH (fillfactor = 50);

CREATE TABLE IF NOT EXISTS leader_events (
	key    text,
	number bigint GENERATED ALWAYS AS IDENTITY,
	at     timestamptz NOT NULL,
	event  json        NOT NULL,
	PRIMARY KEY (key, number)
);
