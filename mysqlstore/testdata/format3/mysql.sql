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
INSERT INTO leader_elections VALUES (_binary '', _binary '{}', _binary '', _binary '1798278373288507', _binary '1/1798278369/1798278373', _binary '0');
INSERT INTO leader_elections VALUES (_binary 'nightly', _binary '{"Term":1798278377420380,"Claim":"YSVZTHNIAO2TQAZ7422JAHXMQV","Holder":"last","Host":"host-of-last","Since":"2026-12-26T09:46:17.420380023Z","TTL":2000000000,"Lease":2000000000,"Stamp":1798278377420380,"Address":"http://last:8080","AddressTerm":1798278377420380,"Run":{"Term":1798278377359313,"InstanceID":"worker","Hostname":"host-of-worker","Began":"2026-12-26T09:46:17.359313Z","Ended":"2026-12-26T09:46:17.366652618Z","Failed":false,"Result":"exit status 0","Per":1576800000000000000},"Undone":{"Term":1798278377400829,"InstanceID":"first","Hostname":"host-of-first","Began":"2026-12-26T09:46:17.400829479Z","Ended":"2026-12-26T09:46:17.413091684Z","Failed":true,"Result":"stopped","Per":1576800000000000000},"Keep":630720000000000000,"Pause":{"By":"dave","Since":"2026-12-26T09:46:17.454907Z","Until":"0001-01-01T00:00:00Z"},"Best":{"ID":"follower","Until":"2126-12-02T09:46:19.430171976Z","Priority":5}}', _binary '725EIYODD4LDPIYB4ANHQKOLQM', _binary '1798278377426789', _binary '1/1798278369/1798278373', _binary '1798278377458847');
INSERT INTO leader_terms VALUES (_binary 'nightly', _binary '1798278377420380');
INSERT INTO leader_candidates VALUES (_binary 'nightly', _binary 'follower', _binary '5', _binary '4951878379433828');
INSERT INTO leader_candidates VALUES (_binary 'nightly', _binary 'worker', _binary '0', _binary '1798278381332520');
INSERT INTO leader_events VALUES (_binary '3', _binary 'nightly', _binary '1798278377374020', _binary '{"Kind":"begin","Term":1798278377359313,"Holder":"worker","Host":"host-of-worker"}');
INSERT INTO leader_events VALUES (_binary '4', _binary 'nightly', _binary '1798278377379275', _binary '{"Kind":"end","Term":1798278377359313,"Holder":"worker","Reason":"the job is done","Drained":1000000,"Done":{"Failed":false,"Result":"exit status 0","Per":1576800000000000000}}');
INSERT INTO leader_events VALUES (_binary '5', _binary 'nightly', _binary '1798278377391457', _binary '{"Kind":"pause","By":"alice","For":3600000000000}');
INSERT INTO leader_events VALUES (_binary '6', _binary 'nightly', _binary '1798278377402368', _binary '{"Kind":"resume","By":"bob"}');
INSERT INTO leader_events VALUES (_binary '7', _binary 'nightly', _binary '1798278377409530', _binary '{"Kind":"begin","Term":1798278377400829,"Holder":"first","Host":"host-of-first"}');
INSERT INTO leader_events VALUES (_binary '8', _binary 'nightly', _binary '1798278377417574', _binary '{"Kind":"step-down","Term":1798278377400829,"Holder":"first","By":"carol"}');
INSERT INTO leader_events VALUES (_binary '9', _binary 'nightly', _binary '1798278377425219', _binary '{"Kind":"end","Term":1798278377400829,"Holder":"first","Reason":"asked to step down","By":"carol","Done":{"Failed":true,"Result":"stopped","Per":1576800000000000000,"Undone":true}}');
INSERT INTO leader_events VALUES (_binary '10', _binary 'nightly', _binary '1798278377428657', _binary '{"Kind":"begin","Term":1798278377420380,"Holder":"last","Host":"host-of-last"}');
INSERT INTO leader_events VALUES (_binary '11', _binary 'nightly', _binary '1798278377473616', _binary '{"Kind":"pause","By":"dave"}');
