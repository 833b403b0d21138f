package redisusers

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/redistest"
)

// The login of the manual's administrator.
const (
	admin         = "admin"
	adminPassword = "admin-password"
)

// TurnOffDefault follows the manual's steps for turning off the default user of data nodes. The
// replicas and the test then log in as the manual's administrator.
func TurnOffDefault(t *testing.T, servers ...*redistest.Server) {
	t.Helper()
	turnOffDefault(t, servers, func() {})
}

// TurnOffDefaultUnderSentinels is like [TurnOffDefault], and gives the sentinels that login too.
func TurnOffDefaultUnderSentinels(t *testing.T, s *redistest.Sentinels) {
	t.Helper()
	turnOffDefault(t, s.Servers, func() {
		setLogin := fmt.Sprintf("SENTINEL SET %s auth-user %s auth-pass %s", s.Options().MasterName, admin, adminPassword)
		Enter(t, setLogin, s.Monitors()...)
	})
}

func turnOffDefault(t *testing.T, servers []*redistest.Server, changeOtherLogins func()) {
	t.Helper()
	section := docexample.Section(t, page(t), "## Turn off the default user")
	section = strings.ReplaceAll(section, "…", adminPassword)
	blocks := regexp.MustCompile("(?s)```\n(.*?)```").FindAllStringSubmatch(section, -1)
	last := len(blocks) - 1

	for _, preparation := range blocks[:last] {
		Change(t, preparation[1], servers...)
	}
	Change(t, "CONFIG SET masteruser "+admin+"\nCONFIG SET masterauth "+adminPassword, servers...)
	changeOtherLogins()
	Change(t, blocks[last][1], servers...)

	for _, server := range servers {
		server.LogInAs(admin, adminPassword)
	}
}
