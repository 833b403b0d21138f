-- The tables of package mysqlstore. This script is idempotent.

CREATE TABLE IF NOT EXISTS leader_elections (
	election varbinary(1024) PRIMARY KEY,        -- election name, or '' for a marker that detects data loss
	record   mediumblob      NOT NULL,           -- lease holder and duration
	version  varbinary(64)   NOT NULL,           -- changes with every write
	stamped  bigint,                             -- start of the record's durations, in microseconds
	server   varbinary(255),                     -- server that confirmed the record
	told     bigint          NOT NULL DEFAULT 0, -- time of the last change that followers must notice
	KEY (told)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

CREATE TABLE IF NOT EXISTS leader_terms ( -- checked by Commit, and not updated by heartbeats
	election varbinary(1024) PRIMARY KEY,
	term     bigint          NOT NULL
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

CREATE TABLE IF NOT EXISTS leader_candidates (
	election varbinary(1024),
	id       varbinary(1024),
	priority int             NOT NULL,
	until    bigint          NOT NULL, -- when this entry expires
	PRIMARY KEY (election, id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

CREATE TABLE IF NOT EXISTS leader_events (
	number   bigint          AUTO_INCREMENT PRIMARY KEY,
	election varbinary(1024) NOT NULL,
	at       bigint          NOT NULL,
	event    mediumblob      NOT NULL,
	KEY (election, number)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;
INSERT INTO leader_elections VALUES (_binary '', _binary '{}', _binary '', _binary '1798988313146842', _binary '1/1798988306/1798988313', _binary '0');
INSERT INTO leader_elections VALUES (_binary 'nightly', _binary '{"Term":1798988316192766,"Claim":"MORVWTMRFEUHOTYCNBFXAZK5AO","Holder":"last","Host":"host-of-last","Since":"2027-01-03T14:58:36.192766707Z","TTL":2000000000,"Lease":2000000000,"Stamp":1798988316192766,"Address":"http://last:8080","AddressTerm":1798988316192766,"Run":{"Term":1798988316161728,"InstanceID":"worker","Hostname":"host-of-worker","Began":"2027-01-03T14:58:36.161728Z","Ended":"2027-01-03T14:58:36.167018318Z","Failed":false,"Result":"exit status 0","Per":1576800000000000000},"Undone":{"Term":1798988316180286,"InstanceID":"first","Hostname":"host-of-first","Began":"2027-01-03T14:58:36.18028692Z","Ended":"2027-01-03T14:58:36.188931497Z","Failed":true,"Result":"stopped","Per":1576800000000000000},"Keep":630720000000000000,"Pause":{"By":"dave","Since":"2027-01-03T14:58:36.20761Z","Until":"0001-01-01T00:00:00Z"},"Best":{"ID":"follower","Until":"2126-12-10T14:58:38.198196378Z","Priority":5}}', _binary 'GD23PNA2FDJVUAJR5OAY5WBXSD', _binary '1798988316195694', _binary '1/1798988306/1798988313', _binary '1798988316208912');
INSERT INTO leader_terms VALUES (_binary 'nightly', _binary '1798988316192766');
INSERT INTO leader_candidates VALUES (_binary 'nightly', _binary 'follower', _binary '5', _binary '4952588318203154');
INSERT INTO leader_candidates VALUES (_binary 'nightly', _binary 'worker', _binary '0', _binary '1798988321190557');
INSERT INTO leader_events VALUES (_binary '3', _binary 'nightly', _binary '1798988316168640', _binary '{"Kind":"begin","Term":1798988316161728,"Holder":"worker","Host":"host-of-worker"}');
INSERT INTO leader_events VALUES (_binary '4', _binary 'nightly', _binary '1798988316173316', _binary '{"Kind":"end","Term":1798988316161728,"Holder":"worker","Reason":"the job is done","Drained":1000000,"MaxLength":2001000000,"Done":{"Failed":false,"Result":"exit status 0","Per":1576800000000000000}}');
INSERT INTO leader_events VALUES (_binary '5', _binary 'nightly', _binary '1798988316176998', _binary '{"Kind":"pause","By":"alice","For":3600000000000}');
INSERT INTO leader_events VALUES (_binary '6', _binary 'nightly', _binary '1798988316181186', _binary '{"Kind":"resume","By":"bob"}');
INSERT INTO leader_events VALUES (_binary '7', _binary 'nightly', _binary '1798988316185395', _binary '{"Kind":"begin","Term":1798988316180286,"Holder":"first","Host":"host-of-first"}');
INSERT INTO leader_events VALUES (_binary '8', _binary 'nightly', _binary '1798988316190512', _binary '{"Kind":"step-down","Term":1798988316180286,"Holder":"first","By":"carol"}');
INSERT INTO leader_events VALUES (_binary '9', _binary 'nightly', _binary '1798988316193911', _binary '{"Kind":"end","Term":1798988316180286,"Holder":"first","Reason":"asked to step down","By":"carol","MaxLength":1999999080,"Done":{"Failed":true,"Result":"stopped","Per":1576800000000000000,"Undone":true}}');
INSERT INTO leader_events VALUES (_binary '10', _binary 'nightly', _binary '1798988316196997', _binary '{"Kind":"begin","Term":1798988316192766,"Holder":"last","Host":"host-of-last"}');
INSERT INTO leader_events VALUES (_binary '11', _binary 'nightly', _binary '1798988316212157', _binary '{"Kind":"pause","By":"dave"}');
