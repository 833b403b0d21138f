package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
)

func newListCommand() *cobra.Command {
	var from stores.Location
	var output format
	var overdue limits
	var eachShard bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "Show all elections in a store",
		Long: `Show all elections in a store, and the leader of each. Jobs that are done, such
as the migration of each release, come below, the latest first. A job that has
failed or is overdue stays above.

An election with shards has one row, which says how many are led, and by whom.
JSON and YAML also have each shard.

With millions of keys in Redis, this takes a while, but doesn't block Redis.`,
		Example: `  leader list --store redis://localhost:6379
  leader list --output json | jq -r '.elections[] | select(.state != "led") | .election'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			store, err := from.Open()
			if err != nil {
				return err
			}
			defer store.Close()
			found, err := listOf(cmd.Context(), limitedStore{store, overdue})
			if err != nil {
				return stores.Explain(err)
			}
			found.eachShard = eachShard
			return output.write(cmd.OutOrStdout(), found, found.table)
		},
	}
	addStoreFlags(cmd, &from)
	output.addTo(cmd)
	overdue.addTo(cmd)
	cmd.Flags().BoolVar(&eachShard, "shards", false, "also show a row for each shard")
	_ = cmd.Flags().SetAnnotation("shards", commandLineOnly, []string{"true"}) // in a file, it would be read as their number
	return cmd
}

// list is every election there is. Its field names are an interface.
type list struct {
	Elections []status `json:"elections"`
	eachShard bool     // has a row in the table
}

// listOf inspects all elections, in the order of their names.
func listOf(ctx context.Context, store limitedStore) (list, error) {
	names, err := store.Elections(ctx)
	if err != nil {
		return list{}, err
	}
	found, err := inspectAll(ctx, store, names)
	for i, s := range found {
		if s.HasShards() {
			found[i].Spread = spreadOf(s, found)
		}
	}
	return list{Elections: found}, err
}

// inspectAll returns an error only if the store doesn't answer. An election that can't be read says so itself.
func inspectAll(ctx context.Context, store limitedStore, names []string) ([]status, error) {
	found := make([]status, len(names))
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(askedAtOnce)
	var silent atomic.Int32
	for i, name := range names {
		reading.Go(func() error {
			asking, cancel := context.WithTimeout(ctx, stores.Timeout)
			defer cancel()
			one, err := store.Inspect(asking, name, lastTerms)
			if err == nil {
				found[i] = statusOf(name, one)
				return nil
			}
			found[i] = status{Election: name, State: "unreadable", Candidates: []candidate{}, Error: text.Plain(err.Error())}
			if _, isOdd := errors.AsType[*leaderelection.ConfigurationError](err); !isOdd && silent.Add(1) > min(mostSilent, int32(len(names)-1)) {
				return err
			}
			return nil
		})
	}
	return found, reading.Wait()
}

const (
	askedAtOnce = 128 // redisstore sends so many questions in one round trip
	mostSilent  = 3   // elections that get no answer. If there are more, it is the store that doesn't answer
)

func (l list) table(w *tabwriter.Writer) {
	rows := withoutShards(l.Elections)
	if l.eachShard {
		rows = slices.SortedFunc(slices.Values(l.Elections), inOrderOfShards)
	}
	wholes := slices.DeleteFunc(slices.Clone(l.Elections), func(s status) bool { return !s.HasShards() })
	open := slices.DeleteFunc(slices.Clone(rows), status.isDone)
	done := slices.DeleteFunc(rows, func(s status) bool { return !s.isDone() })
	slices.SortStableFunc(done, func(a, b status) int { return b.Job.Began.Compare(a.Job.Began) })
	if len(l.Elections) == 0 {
		_, _ = fmt.Fprintln(w, "there is no election in this store")
	}
	gap := ""
	part := func(table func(io.Writer, []status), rows []status) {
		if len(rows) > 0 {
			_, _ = fmt.Fprint(w, gap)
			table(w, rows)
			gap = "\n"
		}
	}
	part(openTable, open)
	part(wholesTable, wholes)
	part(doneTable, done)
	l.explain(w)
}

func openTable(w io.Writer, open []status) {
	_, _ = fmt.Fprintln(w, "ELECTION\tLEADER\tHOST\tTERM\tSINCE\tCANDIDATES\tLAST RUN")
	for _, s := range open {
		if s.Error != "" {
			_, _ = fmt.Fprintf(w, "%s\t? (%s)\t-\t-\t-\t-\t-\n", text.Short(s.Election), s.obstacle())
			continue
		}
		who, host, since := text.Short(s.leaderOrWhyNot()), "-", "-"
		if s.Leader != nil {
			host, since = cmp.Or(s.Leader.Host, "-"), text.Time(value(s.Leader.Since), s.At)
		}
		if s.Failing {
			who += ", FAILING"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%d\t%s\n", text.Short(s.Election), who, text.Short(host), s.Term, since, len(s.Candidates), text.Printable(s.lastRun()))
	}
}

func doneTable(w io.Writer, done []status) {
	_, _ = fmt.Fprintln(w, "DONE\tLAST RUN")
	for _, s := range done {
		_, _ = fmt.Fprintf(w, "%s\t%s\n", text.Short(s.Election), text.Printable(s.lastRun()))
	}
}

func (s status) leaderOrWhyNot() string {
	if s.Leader == nil {
		return "nobody (" + s.State + ")"
	}
	return s.Leader.ID
}

// isDone reports whether it is a job that needs no attention now.
func (s status) isDone() bool {
	return s.Job != nil && !s.Job.needsAttention() && s.Leader == nil && s.Pause == nil
}

// lastRun is when its job was last done, where, and how that went. The exact time would make the
// line too long; leader status has it.
func (s status) lastRun() string {
	if s.Job == nil {
		return "-"
	}
	j := s.Job
	line := fmt.Sprintf("%s on %s, took %s, %s", text.Ago(s.At.Sub(j.Began)), cmp.Or(j.Host, j.ID), text.Duration(j.Ended.Sub(j.Began)), j.how())
	if j.Overdue {
		line += "; the next run is overdue"
	}
	return line
}

// obstacle says briefly why an election can't be read.
func (s status) obstacle() string {
	if strings.Contains(s.Error, "permission") {
		return "no permission"
	}
	return "cannot be read"
}

// explain says in full, below the table, why elections can't be read. One example of each reason will do: the
// others differ in the names of their keys only.
func (l list) explain(w io.Writer) {
	told := map[string]bool{}
	for _, s := range l.Elections {
		if word := s.obstacle(); s.Error != "" && !told[word] {
			told[word] = true
			_, _ = fmt.Fprintf(w, "\n%s: %s: %s\n", word, text.Printable(s.Election), text.Printable(text.OneLine(s.Error)))
		}
	}
}
