package redisusers

import (
	"fmt"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/redistest"
)

// The login of the server's administrator.
const (
	admin         = "admin"
	adminPassword = "admin-password"
)

// TurnOffDefault turns off the default user of primaries and replicas, and leaves it the
// permissions that docs/stores/redis-users.md requires. The replicas and the test then log in as an
// administrator.
func TurnOffDefault(t *testing.T, servers ...*redistest.Server) {
	t.Helper()
	turnOffDefault(t, servers, func() {})
}

// TurnOffDefaultUnderSentinels is like [TurnOffDefault], and also makes the sentinels log in to the
// data nodes as the administrator.
func TurnOffDefaultUnderSentinels(t *testing.T, s *redistest.Sentinels) {
	t.Helper()
	turnOffDefault(t, s.Servers, func() {
		setLogin := fmt.Sprintf("SENTINEL SET %s auth-user %s auth-pass %s", s.Options().MasterName, admin, adminPassword)
		Enter(t, setLogin, s.Monitors()...)
	})
}

func turnOffDefault(t *testing.T, servers []*redistest.Server, changeOtherLogins func()) {
	t.Helper()
	Change(t, fmt.Sprintf("ACL SETUSER %s on >%s ~* &* +@all", admin, adminPassword), servers...)
	for _, server := range servers {
		server.LogInAs(admin, adminPassword)
		server.Configure("masteruser", admin)
		server.Configure("masterauth", adminPassword)
	}
	changeOtherLogins()

	permissions := docexample.Span(t, docexample.Section(t, page(t), "## Turn off the default user"), "^~")
	Change(t, "ACL SETUSER default reset "+permissions+"\nCLIENT KILL USER default", servers...)
}
