-- The tables of package mysqlstore. To execute this again does nothing.

CREATE TABLE IF NOT EXISTS leader_elections (
	election varbinary(1024) PRIMARY KEY,        -- its name; '' is a mark that the server has lost nothing
	record   mediumblob      NOT NULL,           -- who holds the lease, and for how long
	version  varbinary(64)   NOT NULL,           -- another one after each change
	stamped  bigint,                             -- since when the record's durations count, in microseconds
	server   varbinary(255),                     -- which has lost no record since
	told     bigint          NOT NULL DEFAULT 0, -- when something last changed that followers want to know
	KEY (told)
) ENGINE=InnoDB;

CREATE TABLE IF NOT EXISTS leader_terms ( -- what Commit checks; heartbeats don't touch it
	election varbinary(1024) PRIMARY KEY,
	term     bigint          NOT NULL
) ENGINE=InnoDB;

CREATE TABLE IF NOT EXISTS leader_candidates (
	election varbinary(1024),
	id       varbinary(1024),
	priority int             NOT NULL,
	until    bigint          NOT NULL, -- for so long it counts as present
	PRIMARY KEY (election, id)
) ENGINE=InnoDB;

CREATE TABLE IF NOT EXISTS leader_events (
	number   bigint          AUTO_INCREMENT PRIMARY KEY,
	election varbinary(1024) NOT NULL,
	at       bigint          NOT NULL,
	event    mediumblob      NOT NULL,
	KEY (election, number)
) ENGINE=InnoDB;
INSERT INTO leader_elections VALUES ('', '{}', '', '1798223794139084', '1/1798223792/1798223794', '0');
INSERT INTO leader_elections VALUES ('nightly', '{"Term":1798223798435864,"Claim":"A7PQNMMULXF42SDD5NNBHQBVZG","Holder":"last","Host":"host-of-last","Since":"2026-12-25T18:36:38.435864679Z","TTL":2000000000,"Lease":2000000000,"Stamp":1798223798435864,"Address":"http://last:8080","AddressTerm":1798223798435864,"Run":{"Term":1798223798295461,"InstanceID":"worker","Hostname":"host-of-worker","Began":"2026-12-25T18:36:38.295461Z","Ended":"2026-12-25T18:36:38.301919028Z","Failed":false,"Result":"exit status 0","Per":1576800000000000000},"Undone":{"Term":1798223798392185,"InstanceID":"first","Hostname":"host-of-first","Began":"2026-12-25T18:36:38.392185317Z","Ended":"2026-12-25T18:36:38.427175373Z","Failed":true,"Result":"stopped","Per":1576800000000000000},"Keep":630720000000000000,"Pause":{"By":"dave","Since":"2026-12-25T18:36:38.516978Z","Until":"0001-01-01T00:00:00Z"},"Best":{"ID":"follower","Until":"2126-12-01T18:36:40.460227041Z","Priority":5}}', '3AFJ36G4Q3FWXIKMBFMNC3R7TZ', '1798223798446310', '1/1798223792/1798223794', '1798223798521849');
INSERT INTO leader_terms VALUES ('nightly', '1798223798435864');
INSERT INTO leader_candidates VALUES ('nightly', 'follower', '5', '4951823800495576');
INSERT INTO leader_candidates VALUES ('nightly', 'worker', '0', '1798223802276106');
INSERT INTO leader_events VALUES ('3', 'nightly', '1798223798308122', '{"Kind":"begin","Term":1798223798295461,"Holder":"worker","Host":"host-of-worker"}');
INSERT INTO leader_events VALUES ('4', 'nightly', '1798223798324992', '{"Kind":"end","Term":1798223798295461,"Holder":"worker","Reason":"the job is done","Drained":1000000,"Done":{"Failed":false,"Result":"exit status 0","Per":1576800000000000000}}');
INSERT INTO leader_events VALUES ('5', 'nightly', '1798223798351278', '{"Kind":"pause","By":"alice","For":3600000000000}');
INSERT INTO leader_events VALUES ('6', 'nightly', '1798223798399044', '{"Kind":"resume","By":"bob"}');
INSERT INTO leader_events VALUES ('7', 'nightly', '1798223798407898', '{"Kind":"begin","Term":1798223798392185,"Holder":"first","Host":"host-of-first"}');
INSERT INTO leader_events VALUES ('8', 'nightly', '1798223798432270', '{"Kind":"step-down","Term":1798223798392185,"Holder":"first","By":"carol"}');
INSERT INTO leader_events VALUES ('9', 'nightly', '1798223798445753', '{"Kind":"end","Term":1798223798392185,"Holder":"first","Reason":"asked to step down","By":"carol","Done":{"Failed":true,"Result":"stopped","Per":1576800000000000000,"Undone":true}}');
INSERT INTO leader_events VALUES ('10', 'nightly', '1798223798455848', '{"Kind":"begin","Term":1798223798435864,"Holder":"last","Host":"host-of-last"}');
INSERT INTO leader_events VALUES ('11', 'nightly', '1798223798529516', '{"Kind":"pause","By":"dave"}');
