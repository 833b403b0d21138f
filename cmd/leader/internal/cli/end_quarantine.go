package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/settings"
	"example.com/leaderelection/cmd/leader/internal/text"
)

func newEndQuarantineCommand() *cobra.Command {
	var a adminFlags
	var othersAreGone bool
	cmd := &cobra.Command{
		Use:   "end-quarantine",
		Short: "End an overly long wait caused by a mistyped --ttl",
		Long: `End an overly long wait caused by a mistyped --ttl. The wait is either a
quarantine (no lease is granted for one --ttl after the store may have lost
data) or the remaining lease of a dead leader. Once the wait ends, a candidate
becomes the leader immediately, in a higher term.

In a healthy election, the command changes nothing and succeeds. Otherwise it
lists the instances that the store has seen, and fails if a leader or candidate
with the long --ttl was active within the last minute. Other candidates can keep
running. If the wait is less than a minute old, the command blocks until a
minute has passed.

The store cannot distinguish a dead instance from a partitioned one, and its
list may be incomplete. Make sure that every instance with the long --ttl has
exited, then confirm with --others-are-gone. If such an instance is still
running, there can be two leaders. --others-are-gone is accepted only on the
command line, not from the config file or the environment.

Exit status: 0 if the wait was ended or there was none, 125 if it continues.`,
		Example: `  leader end-quarantine --store redis://localhost:6379 --key nightly
  leader end-quarantine --key nightly --others-are-gone`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withOperator(cmd, func(ctx context.Context, operator leaderelection.Operator) error {
				defer a.announceWait(cmd, "waiting until every possible leader has been inactive for a minute")()
				found, err := operator.EndQuarantine(ctx, othersAreGone)
				if err != nil && found.Remaining == 0 {
					return err
				}
				q := report.QuarantineResultOf(a.key, found, err == nil)
				if errors.Is(err, leaderelection.ErrOthersMayLead) {
					err = errors.New("an instance that is cut off from the store may still be the leader: make sure that every instance with the long --ttl has exited, then add --others-are-gone")
				}
				err = errors.Join(err, a.output.Write(cmd.OutOrStdout(), q, q.Table))
				if err != nil {
					return &exit.Error{Status: exit.Failed, Err: errors.New(text.WithFlags(err.Error()))}
				}
				return nil
			})
		},
	}
	a.addTo(cmd)
	cmd.Flags().DurationVar(&a.timeout, "timeout", 2*time.Minute, "how long to wait until the quarantine or lease can be ended")
	cmd.Flags().BoolVar(&othersAreGone, "others-are-gone", false, "confirm that every instance with the long --ttl has exited")
	_ = cmd.Flags().SetAnnotation("others-are-gone", settings.CommandLineOnly, []string{"true"})
	return cmd
}
