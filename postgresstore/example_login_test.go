package postgresstore_test

import (
	"context"
	"database/sql"
	"log"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

// currentLogin gets the credentials from a file or a cloud SDK. It should cache them, because a
// lease renewal may have to wait for it.
var currentLogin func(context.Context) (user, password string, err error)

func openPostgres(config *pgx.ConnConfig) *sql.DB {
	return stdlib.OpenDB(*config, stdlib.OptionBeforeConnect(func(ctx context.Context, next *pgx.ConnConfig) (err error) {
		next.User, next.Password, err = currentLogin(ctx)
		return err
	}))
}

// Use OptionBeforeConnect to change the password or the user without a restart, and pgxlisten.On so
// that the connection for notifications uses that hook too. Name the database, because PostgreSQL
// defaults it to the user name.
func Example_rotatingLogin() {
	config, err := pgx.ParseConfig("postgres://db.example.com/jobs")
	if err != nil {
		log.Fatal(err)
	}
	db := openPostgres(config)
	defer db.Close()
	_ = postgresstore.New(db, pgxlisten.On(db))
}
