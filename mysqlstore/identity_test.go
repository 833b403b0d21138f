//go:build linux || darwin

package mysqlstore_test

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/register"
)

// The tables were created in the hour that occurs twice when daylight saving time ends.
func TestF12TimeZoneIsNotMistakenForDataLoss(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := start(t)
	end := time.Now().UTC().Add(90 * time.Minute) // half an hour from now in daylight saving time
	zone := fmt.Sprintf("TZ=STD0DST-1,%d/0,%d/%s", (end.YearDay()+180)%365, end.YearDay()-1, end.Format("15:04"))
	command := server.Command
	server.Command = func() *exec.Cmd {
		mysqld := command()
		mysqld.Env = append(os.Environ(), zone)
		return mysqld
	}
	server.Restart()
	local := fixtureOn(t, server)
	utc := local
	utc.DB = open(t, address(server.Addr())+"?time_zone=%27%2B00:00%27")
	utc.Store = mysqlstore.New(utc.DB)
	for _, pair := range [][2]fixture{{local, utc}, {utc, local}} {
		writer, reader := pair[0], pair[1]
		writer.AfterQuarantine()
		// The stored format has the table's creation time in the writer's time zone.
		const storedIdentity = `SELECT COUNT(*) FROM leader_elections e, information_schema.tables WHERE election <> ''
			AND table_name = 'leader_elections' AND SUBSTRING_INDEX(e.server, '/', -1) = UNIX_TIMESTAMP(create_time)`
		if sqltest.QueryInt(t, writer.DB, storedIdentity) != 1 {
			t.Error("the record's server ID lacks the creation time in the writer's time zone")
		}
		entry, err := mysqlstore.NewRegister(reader.DB).Load(t.Context(), reader.Key, register.Requester{ID: "a"})
		if err != nil || entry.Memory != register.Forever {
			t.Errorf("in another time zone: got Memory %v and error %v, want Forever", entry.Memory, err)
		}
	}
	// A creation time that differs by an hour in the other direction cannot be explained by a time
	// zone.
	execute(t, local.DB, "UPDATE leader_elections SET server = CONCAT(SUBSTRING_INDEX(server, '/', 2), '/', SUBSTRING_INDEX(server, '/', -1) - 3600)")
	if entry, err := mysqlstore.NewRegister(local.DB).Load(t.Context(), local.Key, register.Requester{}); err != nil || entry.Memory != 0 {
		t.Errorf("with another table's records: got Memory %v and error %v, want 0", entry.Memory, err)
	}
}
