package main

import (
	"cmp"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

func newHistoryCommand() *cobra.Command {
	var q question
	terms := 20
	cmd := &cobra.Command{
		Use:   "history",
		Short: "Show past terms: who led, from when to when, and why the term ended",
		Long: `Show the latest terms of an election, the last one first. A term ended because
the leader
  stopped       was stopped
  finished      finished its work; a job also has a result
  resigned      gave up the lead, and stayed a candidate
  failed        failed: its work returned an error or panicked
  stepped down  was asked to step down; the table says by whom
  stuck         hung: its work gave no sign of life in time
  expired       did not renew its lease. The term ends with the lease, and the
                leader may have crashed up to one --ttl before. So NOBODY
                BEFORE is a range then, by the --ttl of the latest leader
  died          had died. An instance on its machine, or the guardian of leader
                run, has released the lease
  given back    never led: the lease was granted too late

Orders (step-down, pause, resume) are shown too. Redis keeps about the last five
hundred terms, for a week after the last of them.`,
		Example: `  leader history --store redis://localhost:6379 --key nightly
  leader history --key nightly -n 100 --output json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if terms < 1 || terms > 1_000_000 {
				return fmt.Errorf("--terms %d: use a number from 1 to 1000000", terms)
			}
			found, err := q.ask(cmd.Context(), terms+1) // the term before tells how long nobody led
			if err != nil {
				return err
			}
			h := historyOf(q.key, found)
			h.Terms = h.Terms[:min(len(h.Terms), terms)]
			return q.output.write(cmd.OutOrStdout(), h, h.table)
		},
	}
	q.addTo(cmd)
	cmd.Flags().IntVarP(&terms, "terms", "n", terms, "how many terms")
	return cmd
}

// history is what is known of an election's terms. Its field names are an interface.
type history struct {
	Election string        `json:"election"`
	Terms    []pastTerm    `json:"terms"`  // the latest first
	Orders   []order       `json:"orders"` // likewise
	At       time.Time     `json:"at"`     // by the clock of the store
	ttl      time.Duration // 0 if the store doesn't tell
}

// order is what somebody asked for.
type order struct {
	At   time.Time `json:"at"`
	Kind string    `json:"kind"` // step-down, pause or resume, or what a later version has written
	By   string    `json:"by"`
	To   string    `json:"to,omitempty"`         // of a step-down: in whose favour
	Term int64     `json:"term,omitempty"`       // of a step-down: whose leader was asked
	For  *float64  `json:"forSeconds,omitempty"` // of a pause that ends by itself
}

type pastTerm struct {
	Term     int64      `json:"term"`
	ID       string     `json:"id"`
	Host     string     `json:"host"`
	Began    *time.Time `json:"began"` // null: not known any more
	Ended    *time.Time `json:"ended"` // null: it lasts, or nobody has noticed yet that it doesn't
	Duration *float64   `json:"durationSeconds"`
	Reason   string     `json:"reason"`
	Result   string     `json:"result,omitempty"` // of a run of a job: how that ended
	Failed   bool       `json:"failed,omitempty"` // likewise
	Killed   bool       `json:"killed,omitempty"` // likewise: by SIGKILL, or since it was stuck
	Period   *period    `json:"period,omitempty"` // likewise
	By       string     `json:"by,omitempty"`     // who asked for its end
	Drained  float64    `json:"drainedSeconds"`   // how long its work took to stop, of the duration
	Vacancy  *float64   `json:"vacancySeconds"`   // how long nobody led before it, the stopping of work included; null: not known
	unsure   bool       // it may be longer: the term before has expired, so its leader was gone for up to a lease
}

func historyOf(key string, found contract.Inspection) history {
	h := history{Election: key, Terms: []pastTerm{}, Orders: []order{}, At: found.Now.UTC(), ttl: found.TTL}
	for _, o := range found.Orders {
		one := order{At: o.At.UTC(), Kind: o.Name, By: o.By, To: o.To, Term: o.Term}
		if o.For > 0 {
			one.For = new(inSeconds(o.For))
		}
		h.Orders = append(h.Orders, one)
	}
	for i, t := range found.Terms {
		one := pastTerm{Term: t.Term, ID: t.InstanceID, Host: t.Hostname, Began: knownTime(t.Began), Ended: knownTime(t.Ended), Reason: t.Reason, By: t.By, Drained: inSeconds(t.Drained)}
		if t.Done != nil {
			one.Result, one.Failed = resultOf(t.Done.Failed, t.Done.Result), t.Done.Failed
			one.Killed, one.Period = t.Done.Killed, periodOf(t.Done.Period)
		}
		if one.Began != nil && one.Ended != nil {
			one.Duration = new(inSeconds(t.Ended.Sub(t.Began)))
		}
		if i+1 < len(found.Terms) && one.Began != nil {
			if before := found.Terms[i+1]; !before.Ended.IsZero() {
				one.Vacancy = new(inSeconds(t.Began.Sub(before.Ended) + before.Drained))
				one.unsure = before.Reason == contract.ReasonExpired
			}
		}
		h.Terms = append(h.Terms, one)
	}
	return h
}

func (h history) table(w *tabwriter.Writer) {
	if len(h.Terms) == 0 {
		_, _ = fmt.Fprintf(w, "the store has no term of the election %s\n", text.Printable(h.Election))
		return
	}
	_, _ = fmt.Fprintln(w, "TERM\tLEADER\tHOST\tBEGAN\tLASTED\tENDED BY\tNOBODY BEFORE")
	for i, t := range h.Terms {
		lasted, reason, vacancy := "-", ended(t), "-"
		if i == 0 && t.Ended == nil && t.Began != nil { // the end of an earlier one is not known
			lasted = text.Duration(h.At.Sub(*t.Began)) + " so far"
		}
		if t.Duration != nil {
			lasted = text.Duration(ofSeconds(*t.Duration))
		}
		if t.Vacancy != nil {
			vacancy = text.Duration(ofSeconds(*t.Vacancy))
			switch {
			case t.unsure && h.ttl == 0:
				vacancy += " or more"
			case t.unsure:
				vacancy += " to " + text.Duration(ofSeconds(*t.Vacancy)+h.ttl)
			}
		}
		_, _ = fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n", t.Term, text.Printable(t.ID), text.Printable(cmp.Or(t.Host, "-")), text.Time(value(t.Began), h.At), lasted, text.Printable(reason), vacancy)
	}
	if len(h.Orders) == 0 {
		return
	}
	_, _ = fmt.Fprintln(w, "\nASKED FOR\tBY\tAT\tWHAT")
	for _, o := range h.Orders {
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", text.Printable(cmp.Or(o.Kind, "-")), text.Printable(cmp.Or(o.By, "-")), text.Time(o.At, h.At), text.Printable(o.what()))
	}
}

// ended is why a term ended, and who asked for that or what came of it.
func ended(t pastTerm) string {
	reason := cmp.Or(t.Reason, "-")
	switch {
	case t.By != "":
		return reason + ", by " + t.By
	case t.Failed && t.Result != failed: // a job, which may not even have begun
		return failed + ": " + t.Result
	case t.Result != "" && t.Result != t.Reason:
		return reason + ", " + t.Result
	default:
		return reason
	}
}

func (o order) String() string {
	if what := o.what(); what != "-" {
		return fmt.Sprintf("%s (%s), by %s", o.Kind, what, o.By)
	}
	return fmt.Sprintf("%s, by %s", o.Kind, o.By)
}

// what is the rest of an order, in words.
func (o order) what() string {
	switch {
	case o.Kind == contract.OrderStepDown.String():
		return fmt.Sprintf("term %d%s", o.Term, inFavourOf(o.To))
	case o.For != nil:
		return "for " + text.Duration(ofSeconds(*o.For))
	case o.Kind == contract.OrderPause.String():
		return "until resumed"
	default:
		return "-"
	}
}
