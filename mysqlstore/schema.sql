-- The tables of package mysqlstore. To execute this again does nothing.

CREATE TABLE IF NOT EXISTS leader_elections (
	election varbinary(1024) PRIMARY KEY,        -- its name; '' is a mark that the server has lost nothing
	record   mediumblob      NOT NULL,           -- who holds the lease, and for how long
	version  varbinary(64)   NOT NULL,           -- another one after each change
	stamped  bigint,                             -- since when the record's durations count, in microseconds
	server   varbinary(255),                     -- which has lost no record since
	told     bigint          NOT NULL DEFAULT 0, -- when something last changed that followers want to know
	KEY (told)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

CREATE TABLE IF NOT EXISTS leader_terms ( -- what Commit checks; heartbeats don't touch it
	election varbinary(1024) PRIMARY KEY,
	term     bigint          NOT NULL
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

CREATE TABLE IF NOT EXISTS leader_candidates (
	election varbinary(1024),
	id       varbinary(1024),
	priority int             NOT NULL,
	until    bigint          NOT NULL, -- for so long it counts as present
	PRIMARY KEY (election, id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

CREATE TABLE IF NOT EXISTS leader_events (
	number   bigint          AUTO_INCREMENT PRIMARY KEY,
	election varbinary(1024) NOT NULL,
	at       bigint          NOT NULL,
	event    mediumblob      NOT NULL,
	KEY (election, number)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;
