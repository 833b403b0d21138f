//go:build linux || darwin

package postgresstore_test

import (
	"crypto/rand"
	"testing"

	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
)

// The pools keep as many idle connections as the package comment allows.
func TestF04SilentPool(t *testing.T) {
	t.Parallel()
	sharedServerURL(t)
	eachDriver(t, func(t *testing.T, driver string) {
		t.Parallel()
		proxy := servertest.NewProxy(t, shared.Addr())
		db := open(t, driver, postgrestest.URL(proxy.Addr()))
		maxOpen, maxIdle := 8, 8
		if driver == "postgres" {
			maxOpen, maxIdle = 0, 6
		}
		db.SetMaxOpenConns(maxOpen)
		sqltest.SurvivesSilentPool(newFixtureOn(t, db, rand.Text()), proxy, maxIdle)
	})
}
