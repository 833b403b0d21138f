//go:build linux || darwin

package mysqlstore_test

import (
	"context"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/register"
)

func TestSharedSwapOfSeveralGrants(t *testing.T) {
	t.Parallel()
	s := fixtureOn(t, start(t))
	for _, key := range []string{"a", "b", "locked", "committing"} {
		s.Key = key
		s.AfterQuarantine()
	}
	defer lock(t, s.DB, "BEGIN",
		"SELECT * FROM leader_elections WHERE election = 'locked' FOR UPDATE",
		"SELECT * FROM leader_terms WHERE election = 'committing' LOCK IN SHARE MODE")()

	current := func(key string) mysqlstore.Grant {
		entry, err := mysqlstore.RegisterOf(s).Load(t.Context(), key, register.Requester{})
		must.Succeed(t, err)
		return mysqlstore.Grant{Key: key, Version: entry.Version}
	}
	outdated := func(key string) mysqlstore.Grant {
		return mysqlstore.Grant{Key: key, Version: "0" + current(key).Version}
	}
	ofOtherServer := func(key string) mysqlstore.Grant {
		return mysqlstore.Grant{Key: key, Version: current(key).Version + "0"}
	}
	var term int64
	expect := func(want string, grants ...mysqlstore.Grant) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		term++
		outcomes, err := mysqlstore.GrantTogether(ctx, s.DB, term, grants...)
		if got := strings.Join(outcomes, " "); err != nil || got != want {
			t.Fatalf("got %q, %v; want %q", got, err, want)
		}
	}
	expect("yes yes", current("a"), current("b"))
	expect("no no", outdated("a"), outdated("b"))
	expect("maybe maybe", current("a"), outdated("b"))
	expect("yes no", current("a"), current("a"))
	expect("yes no", current("a"), ofOtherServer("b"))
	expect("no no", ofOtherServer("a"), ofOtherServer("b"))
	expect("no no", current("locked"), current("committing"))
	expect("maybe maybe", current("locked"), current("b"))
}
