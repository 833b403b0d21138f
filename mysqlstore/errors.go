package mysqlstore

import (
	"errors"
	"fmt"
	"slices"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/dialerr"
)

// Numbers of errors that need more than a message.
const (
	denied      = 1142 // for lack of a privilege on a table
	overtaken   = 1020 // by another transaction, at a high isolation level
	lockTimeout = 1205
	deadlock    = 1213 // also if another node of a cluster has committed first
)

// number returns that of an error of the server, 0 if it is none.
func number(err error) uint16 {
	if answer, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return answer.Number
	}
	return 0
}

// isRolledBack reports whether the server has surely not executed a statement, because of others.
func isRolledBack(err error) bool {
	return slices.Contains([]uint16{overtaken, lockTimeout, deadlock}, number(err))
}

var errYoung = errors.New("this server was started less than a second ago")

var (
	errNoDatabase = &contract.ConfigurationError{
		Problem: "mysql: the connections use no database", Remedy: "name the one with the tables of the elections at the end of the address, or by WithDatabase",
		Err: errors.New("DATABASE() is NULL"),
	}
	errNoUptime = &contract.ConfigurationError{
		Problem: "mysql: the server doesn't tell when it was started, so that nobody can know whether it has lost commits since",
		Remedy:  "start it with performance_schema=ON", Err: errors.New("there is no Uptime in performance_schema.global_status"),
	}
	errView = &contract.ConfigurationError{
		Problem: "mysql: leader_elections is a view, so that nobody can know whether its table was restored",
		Remedy:  "use the database with the tables themselves", Err: errors.New("MariaDB tells no create_time of a view"),
	}
	errNoAutocommit = &contract.ConfigurationError{
		Problem: "mysql: autocommit is off, so that the server forgets what it has confirmed",
		Remedy:  "remove autocommit=0 from the address, or from init_connect of the server", Err: errors.New("@@autocommit is 0"),
	}
)

const grants = "execute mysqlstore.Grants(user) as an administrator. `leader schema` prints it for MySQL, with --grant USER"

// permanent lists the answers that retrying can't mend. All else is an unknown outcome.
var permanent = map[uint16]struct{ problem, remedy string }{
	1044: {"the user may not use the database", grants},
	1045: {"MySQL refuses the user or the password, or got none, or wants TLS", "set the right ones in the address, and tls=true if the user was created with REQUIRE SSL"},
	1049: {"there is no such database", "see its name at the end of the address, or create it"},
	1054: {"a table of the elections is another version's", "compare it with mysqlstore.Schema"},
	1130: {"MySQL lets nobody in from this host, or not this user", "create the user for it, as by CREATE USER name@'%'"},
	1142: {"the user lacks a privilege on the tables of the elections", grants},
	1143: {"the user lacks a privilege on the tables of the elections", grants},
	1146: {"a table of the elections is missing", "call mysqlstore.CreateTables once, or execute Schema, as a user who may create tables. `leader schema` prints it"},
	1193: {"the server doesn't know a setting", "remove it from the address. If it isn't there, use MySQL 8 or MariaDB 10.6, or newer"},
	1698: {"MariaDB lets this user in by a socket only, as it does with root", "create a user with a password"},
	1792: {"the connections only read", "remove transaction_read_only from the address, or from the settings of the server"},
	3159: {"MySQL lets nobody in without TLS", "add tls=true to the address"},
}

// byTLS is the driver's client.
var byTLS = dialerr.Client{
	Store:       "MySQL",
	CAs:         "the RootCAs of the driver's TLS configuration",
	Name:        "the ServerName of the driver's TLS configuration",
	Certificate: "Certificates in the driver's TLS configuration",
	Plaintext:   "remove tls from the address",
}

// explain makes a *contract.ConfigurationError of what retrying can't mend.
func explain(err error) error {
	if err == nil {
		return nil
	}
	err = byTLS.Explain(err)
	if _, explained := errors.AsType[*contract.ConfigurationError](err); explained {
		return err
	}
	if known, ok := permanent[number(err)]; ok {
		return &contract.ConfigurationError{Problem: "mysql: " + known.problem, Remedy: known.remedy, Err: err}
	}
	if number(err) == lockTimeout {
		return fmt.Errorf("mysql: somebody holds a lock on the tables of the elections, such as a backup, ALTER TABLE or an open transaction: %w", err)
	}
	return fmt.Errorf("mysql: %w", err)
}
