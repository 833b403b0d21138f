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
INSERT INTO leader_elections VALUES (_binary '', _binary '{}', _binary '', _binary '1798990795583252', _binary '1/1798990787/1798990795', _binary '0');
INSERT INTO leader_elections VALUES (_binary 'nightly', _binary '{"Term":1798990798622265,"Claim":"KSGGPD5ZGHNIXQRUSEVL3BM36F","Holder":"last","Host":"host-of-last","Since":"2027-01-03T15:39:58.622265322Z","TTL":2000000000,"Lease":2000000000,"Stamp":1798990798622265,"Address":"http://last:8080","AddressTerm":1798990798622265,"Run":{"Term":1798990798600499,"InstanceID":"worker","Hostname":"host-of-worker","Began":"2027-01-03T15:39:58.600499Z","Ended":"2027-01-03T15:39:58.60327555Z","Failed":false,"Result":"exit status 0","Per":1576800000000000000},"Undone":{"Term":1798990798612195,"InstanceID":"first","Hostname":"host-of-first","Began":"2027-01-03T15:39:58.61219577Z","Ended":"2027-01-03T15:39:58.619913368Z","Failed":true,"Result":"stopped","Per":1576800000000000000},"Keep":630720000000000000,"Pause":{"By":"dave","Since":"2027-01-03T15:39:58.633438Z","Until":"0001-01-01T00:00:00Z"},"Best":{"ID":"follower","Until":"2126-12-10T15:40:00.629345814Z","Priority":5}}', _binary 'N57AO7YBFIAL2FVJGQFKWZJRS5', _binary '1798990798624699', _binary '1/1798990787/1798990795', _binary '1798990798634434');
INSERT INTO leader_terms VALUES (_binary 'nightly', _binary '1798990798622265');
INSERT INTO leader_candidates VALUES (_binary 'nightly', _binary 'follower', _binary '5', _binary '4952590800630527');
INSERT INTO leader_candidates VALUES (_binary 'nightly', _binary 'worker', _binary '0', _binary '1798990803636744');
INSERT INTO leader_events VALUES (_binary '3', _binary 'nightly', _binary '1798990798604495', _binary '{"Kind":"begin","Term":1798990798600499,"Holder":"worker","Host":"host-of-worker"}');
INSERT INTO leader_events VALUES (_binary '4', _binary 'nightly', _binary '1798990798606945', _binary '{"Kind":"end","Term":1798990798600499,"Holder":"worker","Reason":"the job is done","Drained":1000000,"MaxLength":2001000000,"Done":{"Failed":false,"Result":"exit status 0","Per":1576800000000000000}}');
INSERT INTO leader_events VALUES (_binary '5', _binary 'nightly', _binary '1798990798609947', _binary '{"Kind":"pause","By":"alice","For":3600000000000}');
INSERT INTO leader_events VALUES (_binary '6', _binary 'nightly', _binary '1798990798613006', _binary '{"Kind":"resume","By":"bob"}');
INSERT INTO leader_events VALUES (_binary '7', _binary 'nightly', _binary '1798990798616226', _binary '{"Kind":"begin","Term":1798990798612195,"Holder":"first","Host":"host-of-first"}');
INSERT INTO leader_events VALUES (_binary '8', _binary 'nightly', _binary '1798990798620778', _binary '{"Kind":"step-down","Term":1798990798612195,"Holder":"first","By":"carol"}');
INSERT INTO leader_events VALUES (_binary '9', _binary 'nightly', _binary '1798990798623125', _binary '{"Kind":"end","Term":1798990798612195,"Holder":"first","Reason":"asked to step down","By":"carol","MaxLength":2000000000,"Done":{"Failed":true,"Result":"stopped","Per":1576800000000000000,"Undone":true}}');
INSERT INTO leader_events VALUES (_binary '10', _binary 'nightly', _binary '1798990798625841', _binary '{"Kind":"begin","Term":1798990798622265,"Holder":"last","Host":"host-of-last"}');
INSERT INTO leader_events VALUES (_binary '11', _binary 'nightly', _binary '1798990798636163', _binary '{"Kind":"pause","By":"dave"}');
