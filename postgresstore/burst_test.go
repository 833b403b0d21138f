//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

// The test is not parallel, because its load would stall the tests that have short leases.
func TestBurstOfJobsSharesStatements(t *testing.T) {
	server := startServer(t)
	s := newFixtureOn(t, open(t, "pgx", server.URL()), election).AfterQuarantine()
	execute(t, s.DB, `UPDATE leader_elections SET stamped = stamped - interval '1 hour',
		server = `+postgresstore.CurrentStamp+` WHERE key = ''`)
	var tracer countingTracer
	sqltest.Burst{
		Server: server.Addr(),
		Connect: func(address string) contract.Store {
			url := electorURL(postgrestest.URL(address))
			config, err := pgx.ParseConfig(url)
			must.Succeed(t, err)
			config.Tracer = &tracer
			db := stdlib.OpenDB(*config)
			t.Cleanup(func() { _ = db.Close() })
			return postgresstore.New(db, pgxlisten.To(url))
		},
		Statements: func() int { return int(tracer.statements.Load()) },
	}.Run(t)
}

type countingTracer struct{ statements atomic.Int64 }

func (c *countingTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	c.statements.Add(1)
	return ctx
}

func (*countingTracer) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}
