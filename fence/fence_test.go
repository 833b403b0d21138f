package fence_test

import (
	"errors"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"example.com/leaderelection"
	"example.com/leaderelection/fence"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestContextWithoutTermIsRejected(t *testing.T) {
	if _, err := fence.Term(t.Context()); !errors.Is(err, fence.ErrNoTerm) {
		t.Errorf("Term of a plain context = %v, want ErrNoTerm", err)
	}
	for _, term := range []int64{0, -1} { // Election.Term returns 0 on a follower
		if _, err := fence.Term(leaderelection.ContextWithTerm(t.Context(), term)); !errors.Is(err, fence.ErrNoTerm) {
			t.Errorf("Term with term %d = %v, want ErrNoTerm", term, err)
		}
	}
}

// The tests against a real database are in postgresstore, because this module has no SQL driver.

func TestTableNames(t *testing.T) {
	for name, quoted := range map[string]string{
		"":                      `"fences"`,
		"fences":                `"fences"`,
		"order":                 `"order"`, // an SQL keyword
		"_a1":                   `"_a1"`,
		"app.fences":            `"app"."fences"`,
		strings.Repeat("a", 63): `"` + strings.Repeat("a", 63) + `"`,
	} {
		schema, err := fence.SQL{Table: name}.Schema()
		if err != nil || !strings.HasPrefix(schema, "CREATE TABLE IF NOT EXISTS "+quoted+" (") {
			t.Errorf("table %q: Schema returned error %v and the following, want the quoted name:\n%s", name, err, schema)
		}
	}
	for _, name := range []string{
		"Fences", "1a", "a-b", "a b", " a", "a\n", `"a"`, `a"b`, "a'b", "a;b", "a--", "a.b.c", ".a", "a.", ".", "ä",
		"a\x00", "fences; drop table invoices", strings.Repeat("a", 64),
	} {
		if schema, err := (fence.SQL{Table: name}).Schema(); err == nil || schema != "" {
			t.Errorf("table %q: Schema returned the following, want an error:\n%s", name, schema)
		} else if !strings.Contains(err.Error(), "lower-case") {
			t.Errorf("table %q: got error %v, want one that explains the valid names", name, err)
		}
	}
}
