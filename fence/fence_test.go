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
		t.Errorf("without: %v", err)
	}
	for _, term := range []int64{0, -1} { // Election.Term returns 0 on a follower
		if _, err := fence.Term(leaderelection.ContextWithTerm(t.Context(), term)); !errors.Is(err, fence.ErrNoTerm) {
			t.Errorf("term %d: %v", term, err)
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
			t.Errorf("%q: %v\n%s", name, err, schema)
		}
	}
	for _, name := range []string{
		"Fences", "1a", "a-b", "a b", " a", "a\n", `"a"`, `a"b`, "a'b", "a;b", "a--", "a.b.c", ".a", "a.", ".", "ä",
		"a\x00", "fences; drop table invoices", strings.Repeat("a", 64),
	} {
		if schema, err := (fence.SQL{Table: name}).Schema(); err == nil || schema != "" {
			t.Errorf("%q was taken:\n%s", name, schema)
		} else if !strings.Contains(err.Error(), "lower-case") {
			t.Errorf("%q: %v does not tell what to use", name, err)
		}
	}
}
