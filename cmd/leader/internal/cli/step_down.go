package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/settings"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/successors"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

func newStepDownCommand() *cobra.Command {
	var a adminFlags
	var to string
	cmd := &cobra.Command{
		Use:   "step-down",
		Short: "Ask the leader to stop its work and hand over leadership",
		Long: `Ask the leader to stop its work and hand over leadership, then wait until a
new leader is elected. If the leader is an instance of leader run, its command
is stopped as in a normal shutdown and has the --grace period to exit. A job's
run is interrupted, and a machine that is still waiting for it starts it again.

With --to, the lease is reserved for that candidate for one second. After that,
or if that candidate gives the lease back because its request has timed out, any
candidate can take it. The old leader remains a candidate. If it is the only
candidate, it becomes the leader again after its --retry interval.

--to overrides priorities: no instance preempts that successor during its term.
A shard, however, returns to the instance that the balancer has assigned it to.
For the maintenance of a machine, see docs/operations/routine.md.

Exit status: 0 once a new term has started, or if the --to instance is already
the leader; 1 if there is no leader; 124 if the handover takes longer than
--timeout (the leader still steps down); 125 if the request fails or is not
confirmed.`,
		Example: `  leader step-down --store redis://localhost:6379 --key nightly
  leader step-down --key nightly --to worker-2 --output json | jq .leaderlessSeconds`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withOperator(cmd, func(ctx context.Context, operator leaderelection.Operator) error {
				defer a.announceWait(cmd, "waiting for the leader to stop its work and for a successor to take over")()
				found, err := operator.StepDown(ctx, to)
				if err != nil && ctx.Err() != nil && found.From.InstanceID != "" {
					// The request was made, but the wait timed out.
					return &exit.Error{Status: exit.TimedOut, Err: err}
				}
				if errors.Is(err, leaderelection.ErrNotCandidate) {
					return withCandidates(ctx, operator, err)
				}
				if err != nil {
					return err
				}
				h := report.HandoverOf(a.key, found)
				for _, caveat := range h.Caveats(to, isShard(ctx, operator)) {
					_, _ = fmt.Fprintln(cmd.ErrOrStderr(), caveat)
				}
				return a.output.Write(cmd.OutOrStdout(), h, h.Table)
			})
		},
	}
	a.addTo(cmd)
	a.addTimeout(cmd)
	cmd.Flags().StringVar(&to, "to", "", "`INSTANCE` that should take over; one of the candidates that leader status lists")
	settings.CompleteNames(cmd, "to", &a.location, func(ctx context.Context, store stores.Store) ([]string, error) {
		return candidateIDs(ctx, store, a.key)
	})
	return cmd
}

// isShard reports whether the election is a shard. It returns false if the store does not respond,
// because the step-down has succeeded anyway.
func isShard(ctx context.Context, operator leaderelection.Operator) bool {
	ctx, cancel := context.WithTimeout(ctx, stores.Timeout)
	defer cancel()
	state, err := operator.Store.Read(ctx, contract.Candidate{Key: operator.Key})
	return err == nil && state.Sharded != nil && state.Sharded.Of != ""
}

// withCandidates adds the valid IDs to the error for an unknown successor, which is often a host name
// or an ID from before a restart.
func withCandidates(ctx context.Context, operator leaderelection.Operator, unknown error) error {
	ids, err := candidateIDs(ctx, operator.Store, operator.Key)
	switch {
	case err != nil:
		return unknown
	case len(ids) == 0:
		return fmt.Errorf("%w; no follower is listed, so start the successor first", unknown)
	default:
		return fmt.Errorf("%w; the candidates are %s", unknown, text.Printable(strings.Join(ids, ", ")))
	}
}

// candidateIDs returns the IDs of the followers that a step-down would accept as its successor.
func candidateIDs(ctx context.Context, store contract.Store, key string) (ids []string, err error) {
	found, err := store.Inspect(ctx, key, 0)
	for _, candidate := range report.StatusOf(key, found).Candidates {
		ids = append(ids, candidate.ID)
	}
	return successors.Among(ctx, store, key, ids), err
}
