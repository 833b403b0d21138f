//go:build linux || darwin

package mysqlstore_test

import (
	"fmt"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/mysqlstore"
)

func TestKeepsWhatIsNeeded(t *testing.T) {
	t.Parallel()
	db := open(t, address(start(t).Addr()))
	age := func(by time.Duration) {
		sqltest.AgeTexts(t, db, by, "SELECT event FROM leader_events", "UPDATE leader_events SET event = ? WHERE event = ?")
		sqltest.AgeTexts(t, db, by, "SELECT record FROM leader_elections", "UPDATE leader_elections SET record = ? WHERE record = ?")
		execute(t, db, fmt.Sprint("UPDATE leader_events SET at = at - ", by.Microseconds()))
		execute(t, db, fmt.Sprint("UPDATE leader_terms SET term = term - ", by.Microseconds()))
		execute(t, db, fmt.Sprint("UPDATE leader_elections SET stamped = stamped - ", by.Microseconds()))
	}
	names := func() []string { return sqltest.RowNames(t, db, "election") }
	storecases.KeepsWhatIsNeeded(t, storecases.AgingDatabase{Register: mysqlstore.NewRegister(db), Age: age, Names: names})
}
