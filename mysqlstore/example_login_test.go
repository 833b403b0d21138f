package mysqlstore_test

import (
	"context"
	"database/sql"
	"log"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/mysqlstore"
)

// currentLogin gets the credentials from a file or a cloud SDK. It should cache them, because a
// lease renewal may have to wait for it.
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

// Use BeforeConnect to change the password or the user without a restart.
func Example_rotatingLogin() {
	config, err := mysql.ParseDSN("tcp(db.example.com)/jobs")
	if err != nil {
		log.Fatal(err)
	}
	db, err := openMySQL(config)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	_ = mysqlstore.New(db)
}
