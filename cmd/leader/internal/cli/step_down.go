package cli

import (
	"context"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/settings"
	"example.com/leaderelection/cmd/leader/internal/stores"
)

func newStepDownCommand() *cobra.Command {
	var s admin
	var to string
	cmd := &cobra.Command{
		Use:   "step-down",
		Short: "Ask the leader to finish its work and hand over",
		Long: `Ask the leader to finish its work and to hand over, and wait until another
instance leads. The command of leader run is told to end as when leader is
stopped, and has its --grace for that.

With --to, that candidate has one second to take over. Then any candidate may
lead. The old leader stays a candidate. If there is no other, it leads again
after its --retry.

Exit status: 0 when another term has begun, or if --to leads already; 1 if
nobody leads; 124 if it takes longer than --timeout (the leader still hands
over); 125 if it can't be done.`,
		Example: `  leader step-down --store redis://localhost:6379 --key nightly
  leader step-down --key nightly --to worker-2 --output json | jq .leaderlessSeconds`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.steer(cmd.Context(), func(ctx context.Context, operator leaderelection.Operator) error {
				defer s.tellOfWaiting(cmd, "waiting until another leads; first the leader finishes its work")()
				found, err := operator.StepDown(ctx, to)
				if err != nil && ctx.Err() != nil && found.From.InstanceID != "" {
					return &exit.Error{Status: exit.TimedOut, Err: err} // it was asked
				}
				if err != nil {
					return err
				}
				h := report.HandoverOf(s.key, found)
				return s.output.Write(cmd.OutOrStdout(), h, h.Table)
			})
		},
	}
	s.addTo(cmd)
	s.addTimeout(cmd)
	cmd.Flags().StringVar(&to, "to", "", "`INSTANCE` that takes over: one of the candidates that leader status shows")
	completeCandidate(cmd, "to", &s.from, &s.key)
	return cmd
}

// completeCandidate completes a flag to the candidates of the election that --key names.
func completeCandidate(cmd *cobra.Command, flag string, at *stores.Location, key *string) {
	settings.CompleteNames(cmd, flag, at, func(ctx context.Context, store stores.Store) (names []string, err error) {
		found, err := store.Inspect(ctx, *key, 0)
		for _, candidate := range report.StatusOf(*key, found).Candidates {
			names = append(names, candidate.ID)
		}
		return names, err
	})
}
