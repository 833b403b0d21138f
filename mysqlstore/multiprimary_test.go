package mysqlstore

import (
	"testing"

	"example.com/leaderelection/internal/testkit/sqltest"
)

func TestWriterOfAnUnusedElectionIsFreed(t *testing.T) {
	store := newTables(nil)
	sqltest.FreesName(t, func(election string) { store.trackWriter(election, "1/2/3") })
}
