package cli

import (
	"context"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/settings"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
)

// query has the flags of the commands that ask the store about an election.
type query struct {
	from    stores.Location
	key     string
	output  report.Format
	overdue limits
}

func (q *query) addTo(cmd *cobra.Command) {
	settings.AddStoreFlags(cmd, &q.from)
	settings.AddKeyFlag(cmd, &q.key, &q.from)
	addOutputFlag(cmd, &q.output)
}

// ask inspects the election.
func (q *query) ask(ctx context.Context, terms int) (contract.Inspection, error) {
	store, err := q.from.Open()
	if err != nil {
		return contract.Inspection{}, err
	}
	defer store.Close()
	return q.inspect(ctx, store, terms)
}

func (q *query) inspect(ctx context.Context, store stores.Store, terms int) (contract.Inspection, error) {
	ctx, cancel := context.WithTimeout(ctx, stores.Timeout)
	defer cancel()
	found, err := limitedStore{store, q.overdue}.Inspect(ctx, q.key, terms)
	return found, stores.Explain(err)
}

// status is how the election stands, with its shards.
func (q *query) status(ctx context.Context) (report.Status, error) {
	store, err := q.from.Open()
	if err != nil {
		return report.Status{}, err
	}
	defer store.Close()
	found, err := q.inspect(ctx, store, report.LastTerms)
	if err != nil {
		return report.Status{}, err
	}
	s := q.statusOf(found)
	if s.HasShards() {
		s.Spread, err = readSpread(ctx, limitedStore{store, q.overdue}, s)
	}
	return s, stores.Explain(err)
}

// statusOf also knows whether a candidate would be seen. Those of a program without this library, whose lock has
// no term, would not.
func (q *query) statusOf(found contract.Inspection) report.Status {
	s := report.StatusOf(q.key, found)
	s.SeesCandidates = q.from.ListsCandidates() && (s.Leader == nil || s.Leader.Term > 0)
	return s
}

func addOutputFlag(cmd *cobra.Command, f *report.Format) {
	settings.AddChoice(cmd, (*string)(f), "output", "o", "`FORMAT`: table, json or yaml. The names of fields stay as they are", string(report.AsTable), string(report.AsJSON), string(report.AsYAML))
}
