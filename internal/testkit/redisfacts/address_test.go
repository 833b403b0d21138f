package redisfacts

import (
	"testing"

	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

func TestOldPrimaryServesOpenConnectionsAfterAddressMoves(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, replica := startPair(t)
	address := servertest.NewProxy(t, primary.Addr())
	opened := dial(t, address.Addr())
	replica.Promote()
	address.Redirect(replica.Addr())

	for writer, conn := range map[string]*connection{"old": opened, "new": dial(t, address.Addr())} {
		conn.send("SET writer " + writer)
		conn.receive()
	}
	if got := primary.do("GET", "writer"); got != "old" {
		t.Errorf("the old primary has the write of the %v connection, want that of the old one", got)
	}
	if got := replica.do("GET", "writer"); got != "new" {
		t.Errorf("the new primary has the write of the %v connection, want that of the new one", got)
	}
}
