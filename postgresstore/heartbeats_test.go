//go:build linux || darwin

package postgresstore_test

import (
	"fmt"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/sqltest"
)

// Heartbeats update a row in its place. They leave the index alone, and the table small.
func TestHeartbeatsLeaveTheTableSmall(t *testing.T) {
	s := inOwnDatabase(t) // and alone: PostgreSQL keeps what transactions of other databases might still see
	lease := s.Take(time.Hour)
	for range 1000 {
		s.Renews(lease, "again")
	}
	if n := sqltest.Number(t, s.DB, `SELECT pg_relation_size('leader_elections') + pg_relation_size('leader_elections_pkey')`); n > 8*8192 {
		t.Errorf("after 1000 heartbeats, the table and its index have %d bytes", n)
	}
}

// Heartbeats of many elections share a statement. One whose row is locked holds up nobody else.
func TestHeartbeatsShareStatements(t *testing.T) {
	t.Parallel()
	s := newSeat(t)
	const many, locked = 20, 3
	leases := make([]contract.Lease, many)
	for i := range leases {
		one := s
		one.Key = fmt.Sprint(s.Key, i)
		leases[i] = one.Settled().Take(time.Hour)
	}
	unlock := lock(s, `SELECT FROM leader_elections WHERE key ~ '^`+s.Key+`[012]$' FOR UPDATE`)
	renewed := make([]chan bool, many)
	for i, lease := range leases {
		renewed[i] = make(chan bool)
		go func() {
			defer close(renewed[i])
			s.Renews(lease, fmt.Sprint("of election ", i))
		}()
	}
	for _, done := range renewed[locked:] {
		<-done
	}
	unlock()
	for _, done := range renewed[:locked] {
		<-done
	}
	if n := sqltest.Number(t, s.DB, `SELECT count(DISTINCT xmin::text) FROM leader_elections WHERE key LIKE '`+s.Key+`_%'`); n >= many {
		t.Errorf("%d heartbeats took as many statements", many)
	}
}
