package main

import (
	"context"
	"database/sql"
	"errors"
	"log"
)

func runOnPostgres(ctx context.Context) error {
	db, err := sql.Open("pgx", *url)
	if err != nil {
		return err
	}
	defer db.Close()
	switch *release {
	case "old":
		return repeat(ctx, func() error { return runWithLock(ctx, db, work) })
	case "both":
		return runWithBoth(ctx, *url, "scheduler", db, work)
	default:
		return runWithElection(ctx, *url, "scheduler", work)
	}
}

// takeAdvisoryLock replaces the statement with which the example's runWithLock waits for the lock.
func takeAdvisoryLock(ctx context.Context, conn *sql.Conn) (sql.Result, error) {
	log.Print("EVENT attempt")
	if *lockKind == "waiting" {
		return conn.ExecContext(ctx, "SELECT pg_advisory_lock(42)")
	}
	var isLocked bool
	err := conn.QueryRowContext(ctx, "SELECT pg_try_advisory_lock(42)").Scan(&isLocked)
	if err == nil && !isLocked {
		err = errors.New("another instance holds it")
	}
	return nil, err
}
