//go:build unix

package cli

import (
	"context"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/fakedb"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// lockedHistory is a store that accepts admin requests, but cannot be inspected.
type lockedHistory struct{ contract.Store }

func (lockedHistory) Inspect(ctx context.Context, _ string, _ int) (contract.Inspection, error) {
	<-ctx.Done()
	return contract.Inspection{}, ctx.Err()
}

func TestResumeEndsAPauseEvenIfTheStatusTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := lockedHistory{memstore.New()}
		flags := adminFlags{queryFlags: queryFlags{key: "nightly"}, timeout: time.Second}
		_, err := store.Administer(t.Context(), flags.key, contract.AdminRequest{Kind: contract.RequestPause})
		must.Succeed(t, err)
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetErr(io.Discard)
		ctx, cancel := context.WithTimeout(t.Context(), flags.timeout)
		defer cancel()

		err = flags.resume(ctx, cmd, flags.operator(store, flags.key))

		must.Be(t, err, context.DeadlineExceeded)
		if !strings.HasPrefix(err.Error(), "the request has succeeded") {
			t.Errorf("got the error %q, want it to say that the request has succeeded", err)
		}
		state, err := store.Read(t.Context(), contract.Candidate{Key: flags.key})
		must.Succeed(t, err)
		if state.Pause != nil {
			t.Errorf("got the pause %+v, want none", state.Pause)
		}
	})
}

func TestResumePrintsTheConditionOfTheLastTask(t *testing.T) {
	for want, result := range map[string]error{"done": nil, "failing": io.ErrUnexpectedEOF} {
		synctest.Test(t, func(t *testing.T) {
			store := register.New(fakedb.NewInspector())
			flags := adminFlags{queryFlags: queryFlags{key: "rebuild"}, timeout: time.Minute}
			quiet := leaderelection.WithLogger(slog.New(slog.DiscardHandler))
			election, err := leaderelection.New(store, leaderelection.NewConfig(flags.key), quiet)
			must.Succeed(t, err)
			must.Be(t, election.TryLead(t.Context(), func(context.Context) error { return result }), result)
			time.Sleep(time.Minute)
			_, err = store.Administer(t.Context(), flags.key, contract.AdminRequest{Kind: contract.RequestPause})
			must.Succeed(t, err)
			var output strings.Builder
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())
			cmd.SetOut(&output)
			cmd.SetErr(io.Discard)

			must.Succeed(t, flags.resume(t.Context(), cmd, flags.operator(store, flags.key)))

			if !regexp.MustCompile(`condition:? +` + want).MatchString(output.String()) {
				t.Errorf("got the status\n%s\nwant the condition %q", &output, want)
			}
		})
	}
}
