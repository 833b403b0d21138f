package mysqlstore_test

import (
	"context"
	"database/sql"

	"github.com/go-sql-driver/mysql"
)

// This file compiles the example of docs/operations/passwords.md.
var _ = openMySQL

var currentLogin func(context.Context) (user, password string, err error)

func openMySQL(config *mysql.Config) (*sql.DB, error) {
	err := config.Apply(mysql.BeforeConnect(func(ctx context.Context, next *mysql.Config) (err error) {
		next.User, next.Passwd, err = currentLogin(ctx)
		return err
	}))
	if err != nil {
		return nil, err
	}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(connector), nil
}
