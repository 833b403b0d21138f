package doctor

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/cmd/leader/internal/stores"
)

// sqlServer is a PostgreSQL or MySQL server, and the queries in which the two differ.
type sqlServer struct {
	db               *sql.DB
	product          string
	versionQuery     string
	countConnections func(context.Context, *sql.DB) (connectionUsage, error)
}

// oldestSQLVersions lists the oldest supported version of each product, as docs/stores does.
var oldestSQLVersions = map[string]string{"PostgreSQL": "13", "MySQL": "8.0", "MariaDB": "10.6"}

func (s sqlServer) checkVersion(ctx context.Context, r *Result) {
	var version string
	if err := s.db.QueryRowContext(ctx, s.versionQuery).Scan(&version); err != nil {
		r.unknown("the server's version", err, "compare it with this store's page in docs/stores/")
		return
	}
	judgeSQLVersion(r, s.product, version)
}

// judgeSQLVersion warns about an old server. That is no failure, because such a server may still elect
// a leader, which the other checks find out.
func judgeSQLVersion(r *Result, product, version string) {
	if strings.Contains(version, "MariaDB") {
		product = "MariaDB"
	}
	r.note("%s %s", product, version)
	oldest := oldestSQLVersions[product]
	switch numbers := majorAndMinor(version); {
	case numbers[0] == 0:
		r.warn("the server does not report a recognizable version", "compare it with this store's page in docs/stores/")
	case slices.Compare(numbers, majorAndMinor(oldest)) < 0:
		r.warn(fmt.Sprintf("elections require %s %s or later, and can lose terms even if they seem to work", product, oldest), "upgrade "+product)
	}
}

// majorAndMinor returns the first two numbers of a version. A missing one is zero, as in "19beta1".
func majorAndMinor(version string) []int {
	var major, minor int
	_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor)
	return []int{major, minor}
}

// isRejectedSQL reports whether a server did not understand a statement.
func isRejectedSQL(err error) bool {
	const (
		undefinedFunction = "42883"
		parseError        = 1064 // ER_PARSE_ERROR
	)
	reply, isMySQL := errors.AsType[*mysql.MySQLError](err)
	return hasSQLState(err, undefinedFunction) || (isMySQL && reply.Number == parseError)
}

// judgeTLSPolicy reports which TLS protection the client settings of a SQL store enforce. It judges
// the settings instead of the doctor's own connection, because they hold for every connection.
func judgeTLSPolicy(r *Result, policy stores.TLSPolicy) {
	if policy.Config == nil {
		r.note("TLS is not in use")
		return
	}
	hasCA := policy.Config.RootCAs != nil
	// pgx sets VerifyPeerCertificate for sslmode=verify-ca. In that mode, it checks the host name
	// only if no CA is configured.
	isVerifyCA := policy.Config.VerifyPeerCertificate != nil
	switch {
	case policy.Optional:
		r.note("TLS is optional, so connections may be unencrypted")
	case policy.AcceptsAnyName, isVerifyCA && hasCA:
		r.note("TLS is required, and the client verifies the server certificate's CA, but not its name")
	case !policy.Config.InsecureSkipVerify, isVerifyCA:
		r.note("TLS is required, and the client verifies the server certificate")
	default:
		r.note("TLS is required, but the client accepts any certificate")
	}
	if policy.AcceptsNameless {
		r.note("except in FIPS mode, any certificate of that CA without names is accepted too")
	}
	if policy.ExceptSocket {
		r.note("connections through a Unix socket do not use TLS")
	}
}

// connectionUsage is how many connections an SQL server has, for all users and databases.
type connectionUsage struct {
	used  int
	limit int // without the connections that are reserved for administrators

	mayIncludeWorkers bool // used may be too high, because of parallel workers that cannot be identified
}

// checkConnections reports how close an SQL server is to its connection limit. It never fails,
// because instances that are connected can still be elected.
func (s sqlServer) checkConnections(ctx context.Context, r *Result) {
	usage, err := s.countConnections(ctx, s.db)
	if err != nil {
		r.unknown("the number of connections", err, "ask an administrator to compare it with max_connections")
		return
	}
	r.note("%d of the server's %d connections are in use (poolers and users have their own limits)", usage.used, usage.limit)
	if usage.mayIncludeWorkers {
		r.note("the count may include other users' parallel workers, which only the role pg_read_all_stats can identify")
	}
	// Instances need additional connections during a stall or a rolling update.
	if left := max(0, usage.limit-usage.used); left <= usage.limit/5 {
		r.warn(fmt.Sprintf("with %d left, logins may soon be refused", left),
			"raise max_connections, or use fewer connections: share one Store among a program's elections, "+
				"remove SetMaxIdleConns from its pool, and give leader once jobs different start times or --no-wait")
	}
}

// postgresConnections counts the sessions of clients. An unprivileged user cannot see the
// backend_type of other users' processes, so such a process is counted if it has a user and a
// database. It could be a parallel worker instead of a client, but only if it holds a snapshot
// (backend_xmin); the query then sets mayIncludeWorkers. The setting reserved_connections exists
// only since PostgreSQL 16.
func postgresConnections(ctx context.Context, db *sql.DB) (usage connectionUsage, err error) {
	const query = `SELECT count(*), current_setting('max_connections')::int
			- current_setting('superuser_reserved_connections')::int
			- coalesce(current_setting('reserved_connections', true)::int, 0),
			count(backend_xmin) FILTER (WHERE backend_type IS NULL) > 0
		FROM pg_stat_activity WHERE datid IS NOT NULL AND usesysid IS NOT NULL
			AND (backend_type IS NULL OR backend_type = 'client backend')`
	err = db.QueryRowContext(ctx, query).Scan(&usage.used, &usage.limit, &usage.mayIncludeWorkers)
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

// reportHidden records in r what an SQL server may have hidden from the doctor, if the doctor's
// user was not allowed to acquire a test lease. Such a user gets no error that would reveal a lock
// on the election's rows, or a row that PostgreSQL's row-level security hides.
func (t otherTarget) reportHidden(ctx context.Context, r *Result) {
	postgres, isPostgres := t.backend().(stores.Postgres)
	_, isMySQL := t.backend().(stores.MySQL)
	isSQL := isPostgres || isMySQL
	if !isSQL || !isForbidden(t.probe.err) {
		return
	}
	r.note("as this user, the doctor cannot rule out a lock that blocks the next leader")
	seesNoRecord := t.election.err == nil && t.election.inspection.Term == 0
	if isPostgres && seesNoRecord && hasRowSecurity(ctx, postgres) {
		r.note("row-level security applies to this user, and hides the election unless a policy allows it")
	}
}

// hasRowSecurity reports whether PostgreSQL filters the elections that this user can see.
func hasRowSecurity(ctx context.Context, server stores.Postgres) (isActive bool) {
	table := postgresTable(server, "leader_elections")
	err := server.DB.QueryRowContext(ctx, "SELECT row_security_active($1::text)", table).Scan(&isActive)
	return err == nil && isActive
}
