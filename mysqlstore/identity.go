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

// MariaDB tells when a table was created as a local time, and one hour is there twice when summer time ends. If the
// table is of that hour, the server's name depends on the time zone of the session. Earlier versions would take a name
// in UTC for another server's. So each session writes its own name, and knows the others.
const sameLocalTime = `SELECT CONVERT_TZ(a, '+00:00', @@time_zone) = CONVERT_TZ(b, '+00:00', @@time_zone)
	OR CONVERT_TZ(a, '+00:00', @@global.time_zone) = CONVERT_TZ(b, '+00:00', @@global.time_zone)
	FROM (SELECT TIMESTAMPADD(SECOND, ?, '1970-01-01') AS a, TIMESTAMPADD(SECOND, ?, '1970-01-01') AS b) AS created`

// recognize replaces a name by here, if it is that of this server in another time zone.
func (p *place) recognize(ctx context.Context, name *sql.NullString, here string) error {
	i := strings.LastIndexByte(here, '/') + 1
	created, isThisServer := strings.CutPrefix(name.String, here[:i])
	theirs, wrong := strconv.ParseInt(created, 10, 64)
	if !isThisServer || wrong != nil || name.String == here {
		return nil
	}
	ours, err := strconv.ParseInt(here[i:], 10, 64)
	if err != nil {
		return fmt.Errorf("parsing the creation time of leader_elections: %w", err)
	}
	var same sql.NullBool
	err = p.row(ctx, sameLocalTime, []any{theirs, ours}, &same)
	if same.Bool {
		name.String = here
	}
	return err
}

// nameless finds out why the server has no name.
func (p *place) nameless(ctx context.Context) error {
	var hasUptime, isView bool
	err := p.row(ctx, "SELECT (SELECT COUNT(*) > 0"+uptime+"), (SELECT COUNT(*) > 0"+table+" AND table_type = 'VIEW')", nil, &hasUptime, &isView)
	switch {
	case err != nil:
		return err
	case !hasUptime:
		return errNoUptime
	case isView:
		return errView
	}
	return errYoung
}

// Locate is as register.Locator says: the server's id and when it was started, and the database. When the table was
// created is left out, since that may depend on the session.
func (p *place) Locate(e register.Entry) (at contract.Location) {
	if parts := strings.Split(e.Version, "/"); len(parts) > 2 {
		at = contract.Location{Server: parts[1] + "/" + parts[2], Database: *p.database.Load()}
	}
	return at
}
