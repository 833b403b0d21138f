package main

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/text"
)

func newEndQuarantineCommand() *cobra.Command {
	var s steering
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
				q := longWaitOf(s.key, found, err == nil)
				if errors.Is(err, leaderelection.ErrOthersMayLead) {
					err = errors.New("an instance that is cut off from the store may still lead: make sure that all with such a --ttl have ended, and add --others-are-gone")
				}
				if err = errors.Join(err, s.output.write(cmd.OutOrStdout(), q, q.table)); err != nil {
					return &statusError{statusFailed, err}
				}
				return nil
			})
		},
	}
	s.addTo(cmd)
	cmd.Flags().DurationVar(&s.timeout, "timeout", 2*time.Minute, "how long to wait until the wait may be ended")
	cmd.Flags().BoolVar(&othersAreGone, "others-are-gone", false, "you have made sure that every instance with the long --ttl has ended")
	_ = cmd.Flags().SetAnnotation("others-are-gone", commandLineOnly, []string{"true"})
	return cmd
}

// longWait is a quarantine, and what came of it. Its field names are an interface.
type longWait struct {
	Election  string  `json:"election"`
	Ended     bool    `json:"ended"`
	Remaining float64 `json:"remainingSeconds"` // before; 0: there was no wait
	Heard     []heard `json:"heard"`
}

type heard struct {
	ID     string   `json:"id"`
	Holds  bool     `json:"holdsLease"`
	Silent *float64 `json:"silentSeconds"` // at the least; null: the wait is not for this one
}

func longWaitOf(key string, found leaderelection.Quarantine, done bool) longWait {
	q := longWait{Election: key, Ended: done && found.Remaining > 0, Remaining: inSeconds(found.Remaining), Heard: []heard{}}
	for _, h := range found.Heard {
		one := heard{ID: h.InstanceID, Holds: h.Holds}
		if h.Awaited {
			one.Silent = new(inSeconds(h.Silent))
		}
		q.Heard = append(q.Heard, one)
	}
	return q
}

func (q longWait) table(w *tabwriter.Writer) {
	name, left := text.Printable(q.Election), text.Duration(ofSeconds(q.Remaining))
	switch {
	case q.Remaining == 0:
		_, _ = fmt.Fprintf(w, "%s waits for no lease\n", name)
		return
	case q.Ended:
		_, _ = fmt.Fprintf(w, "the wait in %s is ended, %s early\n", name, left)
	default:
		_, _ = fmt.Fprintf(w, "nobody new is elected in %s for %s\n", name, left)
	}
	if len(q.Heard) == 0 {
		_, _ = fmt.Fprintln(w, "the store knows of no instance")
		return
	}
	_, _ = fmt.Fprintln(w, "\nHEARD OF\tWHAT\tSILENT FOR")
	for _, h := range q.Heard {
		what, silent := "waits", "-"
		if h.Silent != nil {
			what, silent = "has such a --ttl", text.Duration(ofSeconds(*h.Silent))
		}
		if h.Holds {
			what = "holds the lease"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\n", text.Printable(h.ID), what, silent)
	}
}
