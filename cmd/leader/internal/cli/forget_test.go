//go:build unix

package cli

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/filestore"
	"example.com/leaderelection/internal/testkit/must"
)

// outputOf runs leader, which must succeed, and returns its standard output.
func outputOf(t *testing.T, args ...string) string {
	t.Helper()
	var stdout, stderr strings.Builder
	app := New()
	app.SetOut(&stdout)
	app.SetErr(&stderr)
	app.SetArgs(args)
	if status := app.Main(); status != 0 {
		t.Fatalf("leader %q: got exit status %d, want 0: %s%s", args, status, &stdout, &stderr)
	}
	return stdout.String()
}

func TestForgetFindsTheNameThatListPrints(t *testing.T) {
	const tenant = "production:billing:tenant:0b0e7a52-6f0c-4c55-9d53-2f6f1c1d8a41:"
	dir := t.TempDir()
	store := filestore.New(dir)
	for _, name := range []string{tenant + "invoices", tenant + "reminders"} {
		election, err := leaderelection.New(store, leaderelection.NewConfig(name))
		must.Succeed(t, err)
		_, err = election.Once(t.Context(), time.Hour, func(context.Context) error { return nil })
		must.Succeed(t, err)
	}

	url := "file://" + dir
	rows := strings.Split(outputOf(t, "list", "--store", url), "\n")
	printed := strings.Fields(rows[1])[0]
	outputOf(t, "forget", "--yes", "--store", url, "--key", printed)

	left, err := store.Elections(t.Context())
	must.Succeed(t, err)
	if len(left) != 1 || left[0] == printed {
		t.Errorf("got the elections %q after leader forget --key %s, want only the other one", left, printed)
	}
}

// lostReplies is a store that carries out admin requests, but loses their replies.
type lostReplies struct{ contract.Store }

func (s lostReplies) Administer(ctx context.Context, key string, request contract.AdminRequest) (contract.State, error) {
	_, _ = s.Store.Administer(ctx, key, request)
	return contract.State{}, io.EOF
}

func TestForgetWithoutAReplyDoesNotClaimThatNothingWasRemoved(t *testing.T) {
	withAndWithoutClock(t, func(t *testing.T, e *election) {
		e.term("a", contract.End{Reason: contract.ReasonStopped})
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetErr(io.Discard)
		flags := adminFlags{timeout: time.Minute}

		result, err := flags.forgetOne(cmd, lostReplies{e}, e.self.Key, false)

		// An error would skip the other elections, and the JSON output.
		if got := result.String(); err != nil || !strings.Contains(got, "may have taken effect") || strings.Contains(got, "not removed") {
			t.Errorf("got %q and the error %v, want a result that leaves the outcome open", result, err)
		}
	})
}
