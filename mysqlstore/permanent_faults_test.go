//go:build linux || darwin

package mysqlstore_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/testkit/await"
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
		"no tables":                {at("elector:secret", "other"), "`leader schema --mysql`"},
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

func TestAdvisedAutocommitOverridesTheServer(t *testing.T) {
	t.Parallel()
	server := start(t)
	read := func(parameters string) error {
		_, err := mysqlstore.New(open(t, address(server.Addr())+parameters)).Read(t.Context(), contract.Candidate{Key: "jobs"})
		return err
	}
	for _, setting := range []string{"autocommit = 0", "autocommit = 1, GLOBAL init_connect = 'SET autocommit = 0'"} {
		execute(t, admin(t, server), "SET GLOBAL "+setting)
		await.Success(t, "a read with the advised parameter", func() error { return read("?autocommit=1") })
		if err := read(""); !errkind.IsPermanent(err) || !strings.Contains(err.Error(), "autocommit=1") {
			t.Errorf("%s: got %v, want a ConfigurationError that advises autocommit=1", setting, err)
		}
	}
}

func TestUnusableAccountIsExplainedAndRetried(t *testing.T) {
	t.Parallel()
	server := start(t)
	root := admin(t, server)
	for _, test := range []struct{ fault, fix, want string }{
		{fault: "ACCOUNT LOCK", fix: "ACCOUNT UNLOCK", want: "execute ALTER USER … ACCOUNT UNLOCK"},
		{fault: "PASSWORD EXPIRE", fix: "IDENTIFIED BY 'secret'", want: "set a new password"},
	} {
		execute(t, root, "ALTER USER elector "+test.fault)
		address := "elector:secret@tcp(" + server.Addr() + ")/jobs"
		store, setupDB := mysqlstore.New(open(t, address)), open(t, address)
		if err := mysqlstore.CreateTables(t.Context(), setupDB); !errkind.IsRejection(err) {
			t.Errorf("%s: got %v from CreateTables, want a rejection", test.fault, err)
		}
		read := func() error {
			_, err := store.Read(t.Context(), contract.Candidate{Key: "jobs"})
			return err
		}
		if err := read(); !errkind.IsRejection(err) || errkind.IsPermanent(err) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want a temporary rejection with %q", test.fault, err, test.want)
		}
		execute(t, root, "ALTER USER elector "+test.fix)
		await.Success(t, "a read after "+test.fix, read)
		must.Succeed(t, mysqlstore.CreateTables(t.Context(), setupDB))
	}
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

// withoutUptime is a connection on which the server finds no uptime, as TiDB does.
type withoutUptime struct{ net.Conn }

func (c withoutUptime) Write(packet []byte) (int, error) {
	return c.Conn.Write(bytes.ReplaceAll(packet, []byte("'Uptime'"), []byte("'Absent'")))
}

func TestServerWithoutUptimeNamesTiDB(t *testing.T) {
	t.Parallel()
	config, err := mysql.ParseDSN(address(start(t).Addr()))
	must.Succeed(t, err)
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return withoutUptime{conn}, err
	}
	connector, err := mysql.NewConnector(config)
	must.Succeed(t, err)
	db := sql.OpenDB(connector)
	defer db.Close()

	_, err = mysqlstore.New(db).Read(t.Context(), contract.Candidate{Key: "jobs"})

	if !errkind.IsPermanent(err) || !strings.Contains(err.Error(), "TiDB is not supported") {
		t.Errorf("got %v, want a permanent error that names TiDB", err)
	}
}
