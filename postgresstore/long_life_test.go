//go:build linux || darwin

package postgresstore_test

import (
	"fmt"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/postgresstore"
)

func TestKeepsWhatIsNeeded(t *testing.T) {
	t.Parallel()
	db := open(t, "pgx", newDatabase(t))
	execute(t, db, postgresstore.Schema)
	age := func(by time.Duration) {
		sqltest.AgeTexts(t, db, by, `SELECT event::text FROM leader_events`,
			`UPDATE leader_events SET event = $1::text::json WHERE event::text = $2`)
		sqltest.AgeTexts(t, db, by, `SELECT record::text FROM leader_elections WHERE key <> ''`,
			`UPDATE leader_elections SET record = $1::text::json WHERE record::text = $2`)
		execute(t, db, fmt.Sprintf(`UPDATE leader_events SET at = at - interval '%v hours'`, by.Hours()))
		execute(t, db, fmt.Sprint(`UPDATE leader_terms SET term = term - `, by.Microseconds()))
		// An edited row would start a quarantine, unless it is confirmed again.
		execute(t, db, fmt.Sprintf(`UPDATE leader_elections SET stamped = stamped - interval '%v hours',
			server = extract(epoch FROM pg_postmaster_start_time())::text || '/' || pg_current_xact_id()::xid::text`, by.Hours()))
	}
	names := func() []string { return sqltest.RowNames(t, db, "key") }
	storecases.KeepsWhatIsNeeded(t, storecases.AgingDatabase{Register: postgresstore.NewRegister(db), Age: age, Names: names})
}
