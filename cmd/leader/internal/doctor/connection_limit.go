package doctor

import (
	"context"
	"database/sql"
	"fmt"
)

// connectionUsage is how many connections an SQL server has, for all users and databases.
type connectionUsage struct {
	used  int
	limit int // without the connections that are reserved for administrators
}

// checkConnections reports how close an SQL server is to its connection limit. It never fails,
// because instances that are connected can still be elected.
func (t *target) checkConnections(ctx context.Context, db *sql.DB, count func(context.Context, *sql.DB) (connectionUsage, error)) Result {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	r := Result{Check: "connections", Status: OK}
	usage, err := count(ctx, db)
	if err != nil {
		r.unknown("the number of connections", err, "ask an administrator to compare it with max_connections")
		return r
	}
	r.note("%d of the server's %d connections are in use", usage.used, usage.limit)
	// Instances need additional connections during a stall or a rolling update.
	if left := max(0, usage.limit-usage.used); left <= usage.limit/5 {
		r.warn(fmt.Sprintf("with %d left, logins may soon be refused", left),
			"raise max_connections, or use fewer connections: share one Store among a program's elections, "+
				"remove SetMaxIdleConns from its pool, and give leader once jobs different start times or --no-wait")
	}
	return r
}

// postgresConnections counts the sessions that have a user and a database, because backend_type is
// hidden from unprivileged users. reserved_connections exists since PostgreSQL 16.
func postgresConnections(ctx context.Context, db *sql.DB) (usage connectionUsage, err error) {
	const query = `SELECT count(*), current_setting('max_connections')::int
			- current_setting('superuser_reserved_connections')::int
			- coalesce(current_setting('reserved_connections', true)::int, 0)
		FROM pg_stat_activity WHERE datid IS NOT NULL AND usesysid IS NOT NULL`
	err = db.QueryRowContext(ctx, query).Scan(&usage.used, &usage.limit)
	return usage, err
}

// mysqlConnections reads a status variable, because the process list needs the PROCESS privilege.
func mysqlConnections(ctx context.Context, db *sql.DB) (usage connectionUsage, err error) {
	err = db.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE 'Threads_connected'").Scan(new(string), &usage.used)
	if err != nil {
		return usage, err
	}
	err = db.QueryRowContext(ctx, "SELECT @@max_connections").Scan(&usage.limit)
	return usage, err
}
