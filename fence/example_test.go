package fence_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/fence"
)

var (
	db       *sql.DB
	election *leaderelection.Election
)

// In the typical case, the leader's work writes to a table in its database.
func ExampleSQL_InTx() {
	var invoices fence.SQL // uses the table "fences"; see Schema

	err := election.Lead(context.Background(), func(ctx context.Context) error {
		for every := time.Tick(time.Minute); ; {
			err := invoices.InTx(ctx, db, "invoices", func(tx *sql.Tx) error {
				_, err := tx.ExecContext(ctx, "UPDATE invoices SET state = 'due' WHERE state = 'open' AND due <= now()")
				return err
			})
			if err != nil {
				return err // fence.ErrStale means that another leader has taken over
			}
			select {
			case <-every:
			case <-ctx.Done():
				return nil
			}
		}
	})
	log.Print(err)
}

// This example checks the fence in the caller's own transaction, in a nightly job that runs on one
// instance.
func ExampleSQL_Check() {
	post := func(ctx context.Context) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer func() { _ = tx.Rollback() }()
		if err := (fence.SQL{Table: "app.fences"}).Check(ctx, tx, "ledger"); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, "INSERT INTO ledger ..."); err != nil {
			return err
		}
		return tx.Commit()
	}
	_, err := election.Once(context.Background(), 12*time.Hour, post)
	log.Print(err)
}

// Printer is a custom resource that implements its own fence.
type Printer struct {
	mu      sync.Mutex
	highest int64
}

// Print prints text unless a higher term has already printed.
func (p *Printer) Print(ctx context.Context, text string) error {
	term, err := fence.Term(ctx)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock() // the check and the print must be atomic
	if term < p.highest {
		return &fence.StaleError{Resource: "printer", Term: term, Highest: p.highest}
	}
	p.highest = term
	fmt.Println(text)
	return nil
}

// To reject late writes, a resource only needs to remember the highest term that it has seen.
func ExampleTerm() {
	var printer Printer
	before := leaderelection.ContextWithTerm(context.Background(), 7) // Lead does this in a real program
	after := leaderelection.ContextWithTerm(context.Background(), 8)

	_ = printer.Print(before, "the first leader")
	_ = printer.Print(after, "its successor")
	err := printer.Print(before, "the first leader, which was paused")
	fmt.Println(errors.Is(err, fence.ErrStale), err)
	// Output:
	// the first leader
	// its successor
	// true fence: "printer" has seen term 8: refused a write of term 7
}
