package doctor

import (
	"context"

	"example.com/leaderelection/cmd/leader/internal/stores"
)

// reportHidden records in r what an SQL server may have hidden from a user who was denied the test
// lease. Neither a lock nor a hidden row causes an error for such a user.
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
