package doctor

import (
	"context"

	"example.com/leaderelection/cmd/leader/internal/stores"
)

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
