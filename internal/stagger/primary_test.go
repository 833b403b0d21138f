package stagger

import (
	"context"
	"strings"
	"testing"
)

// fakePgpool sends a query to a standby unless it reads a system catalog, as Pgpool-II does with a
// write_function_list.
type fakePgpool struct{}

func (fakePgpool) Exec(_ context.Context, sql string) fakeResult {
	if strings.Contains(sql, " FROM pg_") {
		return "f"
	}
	return "t"
}

// fakeResult is the value of pg_is_in_recovery().
type fakeResult string

func (r fakeResult) NextResult() bool         { return true }
func (r fakeResult) ResultReader() fakeResult { return r }
func (r fakeResult) NextRow() bool            { return true }
func (r fakeResult) Values() [][]byte         { return [][]byte{[]byte(r)} }
func (r fakeResult) Close() error             { return nil }

func TestRequirePrimaryBehindPgpool(t *testing.T) {
	if err := RequirePrimary(t.Context(), fakePgpool{}); err != nil {
		t.Errorf("got %v, want the check to reach the primary", err)
	}
}

type fakeStandby struct{}

func (fakeStandby) Exec(context.Context, string) fakeResult { return "t" }

func TestRequirePrimaryRejectsAStandby(t *testing.T) {
	if err := RequirePrimary(t.Context(), fakeStandby{}); err == nil {
		t.Error("got no error, want one")
	}
}
