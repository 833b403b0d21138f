//go:build linux || darwin

package examples_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"gorm.io/driver/mysql"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"

	"example.com/leaderelection"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/postgresstore"
)

type committer interface {
	Commit(ctx context.Context, tx *sql.Tx, election string) error
}

// gormInTerm replaces GORM's Transaction for fenced writes on PostgreSQL and MySQL, with or without
// PrepareStmt. Inside work, nested calls of tx.Transaction still use savepoints.
func gormInTerm(ctx context.Context, db *gorm.DB, store committer, work func(tx *gorm.DB) error) error {
	pool, err := db.DB()
	if err != nil {
		return err
	}
	tx, err := pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // does nothing after a commit
	session := db.WithContext(ctx)
	session.Statement.ConnPool = tx
	if err := work(session); err != nil {
		return err
	}
	return store.Commit(ctx, tx, "scheduler")
}

// pgxInTerm replaces pgx.BeginFunc for fenced writes. Inside work, nested calls of
// pgx.BeginFunc(ctx, tx, …) still use savepoints.
func pgxInTerm(ctx context.Context, pool *pgxpool.Pool, store *postgresstore.Store, work func(tx pgx.Tx) error) error {
	tx, err := pool.Begin(ctx)
	if err != nil {
		return err
	}
	defer tx.Rollback(ctx) // does nothing after a commit
	if err := work(tx); err != nil {
		return err
	}
	return postgresstore.CommitPgx(ctx, store, tx, "scheduler")
}

func TestCommitRecipesOnPostgreSQL(t *testing.T) {
	t.Parallel()
	url := postgrestest.Start(t).URL()
	db := sqltest.Open(t, "pgx", url)
	sqltest.Execute(t, db, postgresstore.Schema, sqltest.Notes)
	store := postgresstore.New(sqltest.Open(t, "pgx", url))
	s := sqltest.Fixture{T: t, DB: db, Key: "scheduler", Store: store}.AfterQuarantine()
	testGORM(s, func() gorm.Dialector { return postgres.New(postgres.Config{Conn: db}) })

	pool, err := pgxpool.New(t.Context(), url)
	must.Succeed(t, err)
	defer pool.Close()
	expectFenced(s, "pgx", func(ctx context.Context, n note, result error) error {
		return pgxInTerm(ctx, pool, store, func(tx pgx.Tx) error {
			insert := func(tx pgx.Tx) error {
				_, err := tx.Exec(ctx, "INSERT INTO notes VALUES ($1, $2)", n.Election, n.Term)
				return err
			}
			return errors.Join(insert(tx), pgx.BeginFunc(ctx, tx, insert), result)
		})
	})
}

func TestCommitRecipeOnMySQL(t *testing.T) {
	t.Parallel()
	address := "root@tcp(" + mysqltest.Start(t).Addr() + ")/"
	sqltest.Execute(t, sqltest.Open(t, "mysql", address), "CREATE DATABASE jobs")
	db := sqltest.Open(t, "mysql", address+"jobs")
	must.Succeed(t, mysqlstore.CreateTables(t.Context(), db))
	sqltest.Execute(t, db, sqltest.Notes)
	s := sqltest.Fixture{T: t, DB: db, Key: "scheduler", Store: mysqlstore.New(sqltest.Open(t, "mysql", address+"jobs"))}.AfterQuarantine()
	testGORM(s, func() gorm.Dialector { return mysql.New(mysql.Config{Conn: db}) })
}

// note is a row of the table notes.
type note struct {
	Election string
	Term     int64
}

func testGORM(s sqltest.Fixture, dialector func() gorm.Dialector) {
	for _, prepare := range []bool{false, true} {
		db, err := gorm.Open(dialector(), &gorm.Config{PrepareStmt: prepare})
		must.Succeed(s, err)
		expectFenced(s, fmt.Sprint("GORM, PrepareStmt ", prepare), func(ctx context.Context, n note, result error) error {
			return gormInTerm(ctx, db, s.Store, func(tx *gorm.DB) error {
				insert := func(tx *gorm.DB) error { return tx.Create(&n).Error }
				return errors.Join(insert(tx), tx.Transaction(insert), result)
			})
		})
		must.Succeed(s, db.Find(new([]note)).Error) // db itself must not be bound to the transaction
	}
}

// expectFenced checks that a recipe commits only in the current term. write inserts a note twice,
// directly and in a nested transaction, and then returns result from the transaction's function.
func expectFenced(s sqltest.Fixture, recipe string, write func(ctx context.Context, n note, result error) error) {
	s.Helper()
	lease := s.Acquire(time.Hour)
	expect := func(when string, result, want error) {
		s.Helper()
		err := write(leaderelection.ContextWithTerm(s.Context(), lease.Term), note{recipe, lease.Term}, result)
		rows := sqltest.QueryInt(s, s.DB, "SELECT COUNT(*) FROM notes WHERE election = '"+recipe+"'")
		if !errors.Is(err, want) || rows != 2 {
			s.Errorf("%s, %s: got %v and %d rows, want %v and 2 rows", recipe, when, err, rows, want)
		}
	}
	expect("in the term", nil, nil)
	failure := errors.New("the work has failed")
	expect("after a failure", failure, failure)
	s.Release(lease)
	s.Release(s.Acquire(time.Hour))
	expect("in a later term", nil, fence.ErrStale)
}
