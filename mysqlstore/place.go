package mysqlstore

import (
	"context"
	"database/sql"
	"strings"
	"sync/atomic"

	"example.com/leaderelection/internal/sqlpool"
)

// place is where the tables are. Each statement names their database: somebody may have executed USE on a
// connection of the pool.
type place struct {
	db     *sql.DB
	heldUp heldUp

	database atomic.Pointer[string] // nil until that is known
}

// asker is a *sql.DB or *sql.Tx.
type asker interface {
	QueryRowContext(ctx context.Context, statement string, args ...any) *sql.Row
}

// in puts the database and values into a statement, which from will execute.
func (p *place) in(ctx context.Context, from asker, statement string, values []any) (string, error) {
	if p.database.Load() == nil {
		var name sql.NullString
		if err := from.QueryRowContext(ctx, "SELECT DATABASE()").Scan(&name); err != nil {
			return "", err //nolint:wrapcheck // explain does
		}
		if !name.Valid {
			return "", errNoDatabase
		}
		p.database.CompareAndSwap(nil, &name.String)
	}
	database := *p.database.Load()
	quoted := "`" + strings.ReplaceAll(database, "`", "``") + "`"
	return sentence(strings.NewReplacer(" leader_", " "+quoted+".leader_", "<database>", literal(database)).Replace(statement), values...), nil
}

func (p *place) execute(ctx context.Context, statement string, values ...any) (sql.Result, error) {
	text, err := p.in(ctx, p.db, impatient(statement), values)
	if err != nil {
		return nil, err
	}
	var result sql.Result
	if p.heldUp.lately(statement) {
		result, err = withShortWaits(ctx, p.db, text)
	} else {
		result, err = p.db.ExecContext(ctx, text)
	}
	p.heldUp.note(statement, err)
	if number(err) != 0 && !isRolledBack(err) { // replicas refuse writes by many numbers
		p.leaveReplica(ctx)
	}
	return result, err //nolint:wrapcheck // explain does
}

// row scans the one row that a statement returns.
func (p *place) row(ctx context.Context, statement string, values []any, into ...any) error {
	text, err := p.in(ctx, p.db, impatient(statement), values)
	if err != nil {
		return err
	}
	return p.db.QueryRowContext(ctx, text).Scan(into...)
}

// rows calls see for each row, which it has scanned.
func (p *place) rows(ctx context.Context, statement string, values, into []any, see func()) error {
	text, err := p.in(ctx, p.db, impatient(statement), values)
	if err != nil {
		return err
	}
	return sqlpool.Rows(ctx, p.db, text, nil, into, see)
}

// leaveReplica closes connections that lead to a replica. A pool would keep them for ever, also when the same
// name leads to the primary again.
func (p *place) leaveReplica(ctx context.Context) {
	for range p.db.Stats().Idle + 1 {
		conn, err := p.db.Conn(ctx)
		if err != nil {
			return
		}
		var isReplica bool
		err = conn.QueryRowContext(ctx, "SELECT NOT "+primary).Scan(&isReplica)
		if isReplica {
			discard(conn)
		}
		_ = conn.Close()
		if err == nil && !isReplica {
			return
		}
	}
}
