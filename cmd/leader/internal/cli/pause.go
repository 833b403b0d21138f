package cli

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

func newPauseCommand() *cobra.Command {
	var s admin
	var lasts time.Duration
	var keep bool
	cmd := &cobra.Command{
		Use:   "pause",
		Short: "Stop electing leaders, for maintenance",
		Long: `Stop electing leaders until leader resume, or for the time --for. The leader is
asked to finish its work and to step down, and pause waits until nobody leads.
With --keep-leader the leader may stay, but nobody succeeds it.

Candidates wait. If the store loses its data, the pause is lost too.

Exit status: 0 if nobody leads any more, 124 if that takes longer than --timeout
(the election is paused nevertheless), 125 if it can't be done.`,
		Example: `  leader pause --store redis://localhost:6379 --key nightly
  leader pause --key nightly --for 2h --by "alice, ticket 4711"`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.steer(cmd.Context(), func(ctx context.Context, operator leaderelection.Operator) error {
				found, err := operator.Store.Inspect(ctx, s.key, 0)
				if err != nil {
					return err
				}
				if found.Term == 0 && found.Leader == nil && len(found.Present) == 0 {
					return &exit.Error{Status: exit.Failed, Err: fmt.Errorf("--key %s: %s", s.key, report.NoSuchElection)}
				}
				paused, err := operator.Pause(ctx, cmp.Or(lasts, leaderelection.UntilResume), keep)
				if err != nil {
					return err
				}
				if paused != nil && paused.Term == 0 && !keep {
					return &exit.Error{Status: exit.TimedOut, Err: fmt.Errorf("%s still leads. It is a program without this library, which a pause can't stop: stop it by hand, and others like it. "+
						"All others are paused", text.Printable(paused.InstanceID))}

				}
				defer s.tellOfWaiting(cmd, "paused; waiting until the leader has finished its work")()
				return s.show(ctx, cmd, operator, func(now contract.Inspection) bool {
					return keep || now.Leader == nil || paused == nil || now.Leader.Term > paused.Term // a short pause may be over
				})
			})
		},
	}
	s.addTo(cmd)
	s.addTimeout(cmd)
	cmd.Flags().DurationVar(&lasts, "for", 0, "how long (default: until leader resume)")
	cmd.Flags().BoolVar(&keep, "keep-leader", false, "let the leader stay")
	return cmd
}

func newResumeCommand() *cobra.Command {
	var s admin
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "End a pause",
		Long: `End a pause. One of the candidates leads within milliseconds.

Exit status: 0, also if there was no pause; 125 if it can't be done.`,
		Example: `  leader resume --store redis://localhost:6379 --key nightly`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return s.steer(cmd.Context(), func(ctx context.Context, operator leaderelection.Operator) error {
				ended, err := operator.Resume(ctx)
				if err != nil {
					return err
				}
				if !ended {
					_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "%s was not paused\n", text.Printable(s.key))
				}
				// A candidate leads in a moment, and the user wants to see it.
				soon := time.Now().Add(time.Second)
				return s.show(ctx, cmd, operator, func(now contract.Inspection) bool {
					return now.Leader != nil || len(now.Present) == 0 || time.Now().After(soon)
				})
			})
		},
	}
	s.addTo(cmd)
	return cmd
}

// show writes the election's status once done accepts it.
func (s *admin) show(ctx context.Context, cmd *cobra.Command, operator leaderelection.Operator, done func(contract.Inspection) bool) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	var latest contract.Inspection
	for {
		found, err := operator.Store.Inspect(ctx, s.key, 0)
		if ctx.Err() != nil && latest.Leader != nil {
			return &exit.Error{Status: exit.TimedOut, Err: fmt.Errorf("%s still leads: %w", latest.Leader.InstanceID, ctx.Err())}
		}
		if err != nil {
			return err
		}
		if latest = found; done(found) {
			now := report.StatusOf(s.key, found)
			return s.output.Write(cmd.OutOrStdout(), now, now.Table)
		}
		select {
		case <-tick.C:
		case <-ctx.Done(): // which the next question says
		}
	}
}
