package sqlpool

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"example.com/leaderelection/fence"
)

// CheckTerm returns an error unless the term in ctx is the election's most recent term. It reads
// the most recent term from the database by calling the function latest, which must run its query
// in the transaction that is about to be committed, and must lock the row that it reads.
func CheckTerm(ctx context.Context, election string, latest func(term *int64) error) error {
	term, err := fence.Term(ctx)
	if err != nil {
		return err
	}
	var highest int64
	err = latest(&highest)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return &UnknownTermError{Election: election, Term: term}
	case err != nil:
		return err
	case highest < term:
		return &UnknownTermError{Election: election, Term: term, HasRow: true}
	case highest > term:
		return &fence.StaleError{Resource: election, Term: term, Highest: highest}
	}
	return nil
}

// UnknownTermError means that the table leader_terms, which holds each election's latest term, has
// neither the caller's term nor a later one.
type UnknownTermError struct {
	Election string
	Term     int64
	HasRow   bool // the table has an earlier term of the election
}

func (e *UnknownTermError) Error() string {
	return fmt.Sprintf("the database has no record of term %d of election %q yet: retry after the next heartbeat; "+
		"if the error persists, check the election's name, database and schema, or use the Commit method of its Store", e.Term, e.Election)
}
