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
	var s admin
	var othersAreGone bool
	cmd := &cobra.Command{
		Use:   "end-quarantine",
		Short: "End the wait for a lease that a mistyped --ttl has made too long",
		Long: `End the wait for a lease that a mistyped --ttl has made too long: a quarantine,
or the lease of a dead leader. A candidate then leads at once, in a higher term.

It lists the instances that the store has heard of. It refuses if the leader, or
a candidate with such a --ttl, was heard of within the last minute. The other
candidates may go on waiting. A wait is ended once it has lasted a minute.

The store can't know whether an instance is dead or cut off, and may have
forgotten some. Make sure that every instance with such a --ttl has ended, and
say so by --others-are-gone. If one still runs, two may lead. That flag counts
on the command line only, not in a file or as a variable.

Exit status: 0 if the wait is ended, or there is none; 125 if it goes on.`,
		Example: `  leader end-quarantine --store redis://localhost:6379 --key nightly
  leader end-quarantine --key nightly --others-are-gone`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.steer(cmd.Context(), func(ctx context.Context, operator leaderelection.Operator) error {
				defer s.tellOfWaiting(cmd, "waiting until nobody who may lead has been heard of for a minute")()
				found, err := operator.EndQuarantine(ctx, othersAreGone)
				if err != nil && found.Remaining == 0 {
					return err
				}
				q := report.LongWaitOf(s.key, found, err == nil)
				if errors.Is(err, leaderelection.ErrOthersMayLead) {
					err = errors.New("an instance that is cut off from the store may still lead: make sure that all with such a --ttl have ended, and add --others-are-gone")
				}
				if err = errors.Join(err, s.output.Write(cmd.OutOrStdout(), q, q.Table)); err != nil {
					return &exit.Error{Status: exit.Failed, Err: errors.New(text.WithFlags(err.Error()))}
				}
				return nil
			})
		},
	}
	s.addTo(cmd)
	cmd.Flags().DurationVar(&s.timeout, "timeout", 2*time.Minute, "how long to wait until the wait may be ended")
	cmd.Flags().BoolVar(&othersAreGone, "others-are-gone", false, "you have made sure that every instance with the long --ttl has ended")
	_ = cmd.Flags().SetAnnotation("others-are-gone", settings.CommandLineOnly, []string{"true"})
	return cmd
}
