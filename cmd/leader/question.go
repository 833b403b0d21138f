package main

import (
	"context"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
)

// question has the flags of the commands that ask the store about an election.
type question struct {
	from    stores.Location
	key     string
	output  format
	overdue limits
}

func (q *question) addTo(cmd *cobra.Command) {
	addStoreFlags(cmd, &q.from)
	addKeyFlag(cmd, &q.key, &q.from)
	q.output.addTo(cmd)
}

// ask inspects the election.
func (q *question) ask(ctx context.Context, terms int) (contract.Inspection, error) {
	store, err := q.from.Open()
	if err != nil {
		return contract.Inspection{}, err
	}
	defer store.Close()
	return q.inspect(ctx, store, terms)
}

func (q *question) inspect(ctx context.Context, store stores.Store, terms int) (contract.Inspection, error) {
	ctx, cancel := context.WithTimeout(ctx, stores.Timeout)
	defer cancel()
	found, err := limitedStore{store, q.overdue}.Inspect(ctx, q.key, terms)
	return found, stores.Explain(err)
}

// status is how the election stands, with its shards.
func (q *question) status(ctx context.Context) (status, error) {
	store, err := q.from.Open()
	if err != nil {
		return status{}, err
	}
	defer store.Close()
	found, err := q.inspect(ctx, store, lastTerms)
	if err != nil {
		return status{}, err
	}
	s := q.statusOf(found)
	if s.HasShards() {
		s.Spread, err = readSpread(ctx, limitedStore{store, q.overdue}, s)
	}
	return s, stores.Explain(err)
}

// statusOf also knows whether a candidate would be seen. Those of a program without this library, whose lock has
// no term, would not.
func (q *question) statusOf(found contract.Inspection) status {
	s := statusOf(q.key, found)
	s.seesCandidates = q.from.ListsCandidates() && (s.Leader == nil || s.Leader.Term > 0)
	return s
}
