//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/postgresstore"
)

func TestJobIsRecordedThroughAHook(t *testing.T) {
	t.Parallel()
	config, err := pgx.ParseConfig(sharedServerURL(t))
	must.Succeed(t, err)
	db := stdlib.OpenDB(*config, stdlib.OptionBeforeConnect(func(ctx context.Context, _ *pgx.ConnConfig) error {
		return storecases.RequireTenant(ctx)
	}))
	defer func() { _ = db.Close() }()
	db.SetMaxIdleConns(0) // so that each statement passes the hook
	storecases.JobIsRecordedThroughAHook(t, postgresstore.New(db))
}
