package mysqlstore

import (
	"context"
	"database/sql"
	"fmt"
	"strconv"
	"strings"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// sameLocalTime tests whether two Unix timestamps correspond to the same local time.
//
// It is needed because the ID by which this package recognizes a server (see serverIDExpr) includes
// a table's creation time, which MariaDB reports in local time. One local hour occurs twice when
// daylight saving time ends, so for a table created in that hour, the ID depends on the session's
// time zone. Stored records have such IDs, so an ID in UTC would look like another server's.
// Instead, each session writes its own variant of the ID and recognizes the other variants.
const sameLocalTime = `SELECT CONVERT_TZ(a, '+00:00', @@time_zone) = CONVERT_TZ(b, '+00:00', @@time_zone)
	OR CONVERT_TZ(a, '+00:00', @@global.time_zone) = CONVERT_TZ(b, '+00:00', @@global.time_zone)
	FROM (SELECT TIMESTAMPADD(SECOND, ?, '1970-01-01') AS a, TIMESTAMPADD(SECOND, ?, '1970-01-01') AS b) AS created`

// normalizeIDs is like normalizeID for several IDs. It needs at most one query for each distinct ID.
func (ex *executor) normalizeIDs(ctx context.Context, ids []*sql.NullString, serverID string) error {
	known := map[sql.NullString]sql.NullString{}
	for _, id := range ids {
		normalized, isKnown := known[*id]
		if !isKnown {
			normalized = *id
			if err := ex.normalizeID(ctx, &normalized, serverID); err != nil {
				return err
			}
			known[*id] = normalized
		}
		*id = normalized
	}
	return nil
}

// normalizeID sets id to serverID if the two identify the same server, and differ only because they
// were computed in different time zones or character sets.
func (ex *executor) normalizeID(ctx context.Context, id *sql.NullString, serverID string) error {
	i := strings.LastIndexByte(serverID, '/') + 1
	created, isThisServer := strings.CutPrefix(id.String, serverID[:i])
	theirs, parseErr := parseCreationTime(created)
	if !isThisServer || parseErr != nil || id.String == serverID {
		return nil
	}
	ours, err := parseCreationTime(serverID[i:])
	if err != nil {
		return fmt.Errorf("parsing the creation time of leader_elections: %w", err)
	}
	var same sql.NullBool
	err = ex.queryRow(ctx, sameLocalTime, []any{theirs, ours}, &same)
	if same.Bool {
		id.String = serverID
	}
	return err
}

// parseCreationTime parses the last part of a server ID. MySQL 8.0 leaves that part in the
// session's character set, so in UTF-16 or UTF-32 its digits are padded with zero bytes. A cast in
// the statement would avoid that, but stored records already have the padded ID.
func parseCreationTime(text string) (int64, error) {
	return strconv.ParseInt(strings.ReplaceAll(text, "\x00", ""), 10, 64)
}

// explainMissingID returns an error that explains why the server ID is NULL.
func (ex *executor) explainMissingID(ctx context.Context) error {
	var hasUptime, isView bool
	err := ex.queryRow(ctx, "SELECT (SELECT COUNT(*) > 0"+fromUptime+"), (SELECT COUNT(*) > 0"+fromTableInfo+" AND table_type = 'VIEW')", nil, &hasUptime, &isView)
	switch {
	case err != nil:
		return err
	case !hasUptime:
		return errNoUptime
	case isView:
		return errView
	}
	return errJustStarted
}

// Locate implements [register.Locator]. It identifies the server by its server_id and start time.
// It omits the table's creation time, which can depend on the session.
func (ex *executor) Locate(e register.Entry) (at contract.Location) {
	if parts := strings.Split(e.Version, "/"); len(parts) > 2 {
		at = contract.Location{Server: parts[1] + "/" + parts[2], Database: *ex.database.Load()}
	}
	return at
}
