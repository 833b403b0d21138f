//go:build linux || darwin

package mysqlstore_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/mysqlstore"
)

// The error from Start names the problem and the fix.
func TestF18StartErrorsNameTheFix(t *testing.T) {
	t.Parallel()
	server := start(t)
	at := func(user, rest string) string { return user + "@tcp(" + server.Addr() + ")/" + rest }
	root := admin(t, server)
	execute(t, root, "CREATE USER visitor", "GRANT SELECT ON jobs.* TO visitor", "CREATE DATABASE other", "GRANT ALL ON other.* TO elector")
	for what, test := range map[string]struct{ address, remedy string }{
		"a wrong password":         {at("elector:wrong", "jobs"), "set the correct user name and password"},
		"an inaccessible database": {at("elector:secret", "none"), "leader schema"},
		"a nonexistent database":   {at("root", "none"), "or create the database"},
		"no database name":         {at("elector:secret", ""), "to the end of the address"},
		"no tables":                {at("elector:secret", "other"), "CreateTables"},
		"no privileges":            {at("visitor", "jobs"), "Grants"},
		"no autocommit":            {at("elector:secret", "jobs?autocommit=0"), "autocommit"},
	} {
		t.Run(what, func(t *testing.T) {
			e, err := leaderelection.New(mysqlstore.New(open(t, test.address)), leaderelection.NewConfig("jobs"))
			must.Succeed(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
			defer cancel()
			err = e.Start(ctx)
			if configErr, ok := errors.AsType[*contract.ConfigurationError](err); !ok || !strings.Contains(configErr.Remedy, test.remedy) {
				t.Errorf("got %v, want a ConfigurationError that mentions %q", err, test.remedy)
			}
		})
	}

	t.Run("a view", func(t *testing.T) {
		execute(t, root, "CREATE DATABASE views", "CREATE VIEW views.leader_elections AS SELECT * FROM jobs.leader_elections")
		_, err := mysqlstore.New(open(t, at("root", "views"))).Read(t.Context(), contract.Candidate{Key: "jobs"})
		if err != nil && !strings.Contains(err.Error(), "is a view") { // MySQL reports when a view was created
			t.Errorf("got error %v, want one that names the view", err)
		}
	})
	t.Run("CreateTables", func(t *testing.T) {
		execute(t, root, "SET GLOBAL innodb_default_row_format = compact", "CREATE DATABASE small", "GRANT SELECT ON small.* TO visitor")
		visitor := open(t, at("visitor", "small"))
		if err := mysqlstore.CreateTables(t.Context(), visitor); err == nil || !strings.Contains(err.Error(), "CREATE privilege") {
			t.Errorf("got error %v, want one that names the privilege", err)
		}
		must.Succeed(t, mysqlstore.CreateTables(t.Context(), open(t, at("root", "small"))))
		must.Succeed(t, mysqlstore.CreateTables(t.Context(), visitor))
		execute(t, root, "SET GLOBAL read_only = 1", "GRANT ALL ON small.* TO elector")
		must.Succeed(t, mysqlstore.CreateTables(t.Context(), open(t, at("elector:secret", "small"))))
	})
}

func TestF18NewRejectsInvalidConfiguration(t *testing.T) {
	for name, err := range map[string]error{
		"no database": mysqlstore.New(nil).Check(contract.Candidate{Key: "jobs"}),
		"a long name": mysqlstore.New(open(t, "/")).Check(contract.Candidate{Key: strings.Repeat("a", 1025)}),
	} {
		if err == nil || !strings.Contains(err.Error(), "use") {
			t.Errorf("%s: got %v, want an error that says what to use", name, err)
		}
	}
}
