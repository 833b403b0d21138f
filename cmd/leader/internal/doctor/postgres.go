package doctor

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/errkind"
)

const (
	readOnlyTransaction = "25006"
	lockNotAvailable    = "55P03"
)

// postgresObstacle looks for the cause of err first, and then for a lock on the election.
func postgresObstacle(ctx context.Context, server stores.Postgres, key string, err error) cause {
	if (errors.Is(err, errkind.ErrReadOnly) || hasSQLState(err, readOnlyTransaction)) && isReadOnlyForAll(ctx, server.DB) {
		return readOnlyServer
	}
	if isLate(err) { // before locks, because a commit that waits for a replica keeps its locks
		if missing := missingReplica(ctx, server.DB); missing != (cause{}) {
			return missing
		}
	}
	for _, table := range lockedTables {
		if blocked, holder := postgresLockProbe(server, table, key).run(ctx); blocked {
			return lockCause(table, holder, "SELECT pg_terminate_backend(%d);", "in pg_locks or pg_prepared_xacts")
		}
	}
	return cause{}
}

func hasSQLState(err error, code string) bool {
	reply, ok := errors.AsType[*pgconn.PgError](err)
	return ok && reply.Code == code
}

// isReadOnlyForAll distinguishes a read-only server or database from a read-only user or URL, which
// the instances need not share.
func isReadOnlyForAll(ctx context.Context, db *sql.DB) (readOnly bool) {
	const query = `SELECT pg_is_in_recovery() OR setting = 'on' AND source NOT IN ('user', 'database user', 'client', 'session')
		FROM pg_settings WHERE name = 'default_transaction_read_only'`
	return db.QueryRowContext(ctx, query).Scan(&readOnly) == nil && readOnly
}

// missingReplica reports fewer synchronous replicas than each commit waits for. An ordinary user
// sees no sync_state, and has to go by the replicas' names.
func missingReplica(ctx context.Context, db *sql.DB) cause {
	const query = `SELECT names, coalesce(substring(names FROM '(\d+)\s*\(')::int, 1),
			(SELECT count(*) FROM pg_stat_replication WHERE coalesce(sync_state IN ('sync', 'quorum'),
				position('*' IN names) > 0 OR position(lower(application_name) IN lower(names)) > 0))
		FROM current_setting('synchronous_standby_names') AS names WHERE names <> ''`
	var names string
	var required, connected int
	if db.QueryRowContext(ctx, query).Scan(&names, &required, &connected) != nil || connected >= required {
		return cause{}
	}
	return cause{
		fmt.Sprintf("a synchronous replica is missing: every commit waits for %d, and %d are connected (synchronous_standby_names is %q)", required, connected, names),
		"start or repair the replica. If you remove it from synchronous_standby_names instead, a failover can lose commits",
		goesOn,
	}
}

// postgresHolders finds the probe by the marker in its text, because a pooler hides its process ID.
// It follows the chain of waiters, which includes blocked candidates, to those who wait for nobody.
const postgresHolders = `WITH RECURSIVE chain (pid) AS (
		SELECT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity WHERE starts_with(query, $1)
		UNION SELECT unnest(pg_blocking_pids(pid)) FROM chain)
	SELECT pid, (SELECT coalesce(min(virtualtransaction), '') FROM pg_locks l WHERE l.pid = a.pid),
		concat_ws(', ', 'user ' || usename, 'application ' || nullif(application_name, ''), 'from ' || host(client_addr))
	FROM chain JOIN pg_stat_activity a USING (pid) WHERE cardinality(pg_blocking_pids(pid)) = 0 ORDER BY pid`

// postgresLockProbe takes the locks that an UPDATE of the election's row takes. It rolls back,
// because a commit might wait for a synchronous replica while it holds them.
func postgresLockProbe(server stores.Postgres, table, key string) lockProbe {
	if server.Schema != "" {
		table = pgx.Identifier{server.Schema, table}.Sanitize()
	}
	marker := "/* leader doctor " + rand.Text() + " */"
	statements := fmt.Sprintf(`%s BEGIN; SET LOCAL lock_timeout = '%ds'; LOCK TABLE %[3]s IN ROW EXCLUSIVE MODE;
		SELECT FROM %[3]s WHERE key = convert_from(decode('%[4]x', 'hex'), 'UTF8') FOR NO KEY UPDATE; ROLLBACK`, marker, lockWaitSeconds, table, key)
	return lockProbe{
		wait: func(ctx context.Context) bool {
			conn, err := server.DB.Conn(ctx)
			if err != nil {
				return false
			}
			defer func() { _ = conn.Close() }()
			if _, err = conn.ExecContext(ctx, statements); err != nil {
				_, _ = conn.ExecContext(ctx, "ROLLBACK") // the error has released the locks, and skipped the rest
			}
			return hasSQLState(err, lockNotAvailable)
		},
		holders: func(ctx context.Context) []lockHolder { return queryHolders(ctx, server.DB, postgresHolders, marker) },
	}
}
