package doctor

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/sqlpool"
)

const lockWaitTimeout = 1205 // ER_LOCK_WAIT_TIMEOUT, for both row and table locks

const readFromWriter = "make any proxy send all of this user's statements to one writer, including reads. " +
	"With MySQL Router, use port 6446 instead of 6450"

// A proxy that sends reads and writes to different servers causes one of two symptoms. If the
// servers that get the reads are read-only, the store reports a read-only server (readOnlyMySQL).
// Otherwise writes have no effect (splitReads), because the store makes each write conditional on
// reaching the same server from which it read the record.
var (
	readOnlyMySQL = cause{
		why:  readOnlyServer.why + ". A proxy that splits reads from writes has the same effect",
		do:   readFromWriter + ". Without a proxy, " + readOnlyServer.do,
		then: readOnlyServer.then,
	}
	splitReads = cause{
		why:  "writes have no effect, probably because a proxy splits reads from writes or uses several writers",
		do:   readFromWriter + ". Without a proxy, check that the URL's host name leads to only one server",
		then: recoversAutomatically,
	}
)

// mysqlObstacle looks for a MySQL condition that prevents every candidate from being elected: a
// read-only server or split reads, as indicated by err, or a lock on the election's rows. It returns
// the zero cause if it finds none.
func mysqlObstacle(ctx context.Context, server stores.MySQL, key string, err error) cause {
	if errors.Is(err, errkind.ErrReadOnly) {
		return readOnlyMySQL
	}
	for _, table := range lockedTables {
		if blocked, holder := mysqlLockProbe(server.DB, table, key).run(ctx); blocked {
			return lockCause(table, holder, "KILL %d;", "in information_schema.innodb_trx or, for LOCK TABLES or a backup's read lock, with SHOW PROCESSLIST")
		}
	}
	if errkind.CauseContains(err, "the record has not changed") {
		return splitReads
	}
	return cause{}
}

// mysqlHolders lists the transactions that block the lock probe's statement, which it finds by a
// marker in the statement's text (the query's parameter). It omits transactions that are waiting
// themselves, such as those of blocked candidates. It needs the PROCESS privilege, and on MySQL
// also SELECT on data_lock_waits. MariaDB executes only the /*M! comment, and MySQL only the
// /*!80000 comment.
const mysqlHolders = `SELECT DISTINCT holder.trx_mysql_thread_id, holder.trx_id, COALESCE(CONCAT('user ', p.user, ', from ', p.host), 'user unknown')
	FROM /*M! (SELECT requesting_trx_id AS waiting, blocking_trx_id AS blocking FROM information_schema.innodb_lock_waits) */
		/*!80000 (SELECT requesting_engine_transaction_id AS waiting, blocking_engine_transaction_id AS blocking FROM performance_schema.data_lock_waits) */ AS w
	JOIN information_schema.innodb_trx probe ON probe.trx_id = w.waiting
	JOIN information_schema.innodb_trx holder ON holder.trx_id = w.blocking
	LEFT JOIN information_schema.processlist p ON p.id = holder.trx_mysql_thread_id
	WHERE INSTR(probe.trx_query, ?) > 0 AND holder.trx_state <> 'LOCK WAIT' ORDER BY 1`

// mysqlLockProbe returns a probe that locks the election's row in a single autocommit statement.
func mysqlLockProbe(db *sql.DB, table, key string) lockProbe {
	marker := "leader doctor " + rand.Text()
	return lockProbe{
		wait: func(ctx context.Context) bool {
			conn, err := db.Conn(ctx)
			if err != nil {
				return false
			}
			defer func() { _ = conn.Close() }()
			_, err = conn.ExecContext(ctx, fmt.Sprintf("SET SESSION innodb_lock_wait_timeout = %d, lock_wait_timeout = %[1]d", lockWaitSeconds))
			if err == nil {
				_, err = conn.ExecContext(ctx, fmt.Sprintf("SELECT '%s' FROM %s WHERE election = x'%x' FOR UPDATE", marker, table, key))
			}
			reply, ok := errors.AsType[*mysql.MySQLError](err)
			return ok && reply.Number == lockWaitTimeout
		},
		holders: func(ctx context.Context) (holders []lockHolder) {
			var h lockHolder
			columns := []any{&h.process, &h.transaction, &h.client}
			_ = sqlpool.Rows(ctx, db, mysqlHolders, []any{marker}, columns, func() { holders = append(holders, h) })
			return holders
		},
	}
}
