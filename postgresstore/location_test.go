//go:build linux || darwin

package postgresstore_test

import (
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/postgresstore"
)

func TestLocationDistinguishesDatabasesAndSchemas(t *testing.T) {
	db, other := open(t, "pgx", newTenantDatabase(t)), open(t, "pgx", newDatabase(t))
	execute(t, other, postgresstore.Schema)
	in := func(schema string) *postgresstore.Store {
		return postgresstore.New(db, postgresstore.WithSchema(schema))
	}
	public := storecases.SameLocation(t, postgresstore.New(db), in("public"), "reports")
	tenant := storecases.SameLocation(t, in("tenant1"), in("tenant1"), "reports")
	otherDatabase := storecases.SameLocation(t, postgresstore.New(other), postgresstore.New(other), "reports")
	if tenant.Database != strings.Replace(public.Database, ".public", ".tenant1", 1) || tenant == public || otherDatabase == public || otherDatabase.Server != public.Server {
		t.Errorf("got %+v for schema public, %+v for another schema and %+v for another database; want different databases on the same server", public, tenant, otherDatabase)
	}
}
