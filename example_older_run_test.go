package leaderelection_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/memstore"
)

// sendInvoicesFor takes the scheduled time as a parameter, because DueFromContext has none under
// TryLead. The function that you pass to RunSchedule calls it with the result of DueFromContext.
func sendInvoicesFor(_ context.Context, due time.Time) error {
	fmt.Println("sending the invoices for", due.Format(time.DateOnly))
	return nil
}

// RunNow repeats only the latest run. TryLead repeats an older one under the job's lease, so a
// scheduled run waits for it. It records no run, and a last run that returned an error stays failed.
// If the last run crashed, repeat that one first, or its failure disappears from "leader status".
func ExampleElection_RunNow_olderRun() {
	store := memstore.New() // in a real program, the job's store

	// The job's own Election is busy with RunSchedule, so create a second one, in this process or
	// another. It needs the job's name and LockTTL, but no schedule.
	election, err := leaderelection.New(store, leaderelection.NewConfig("invoices"))
	if err != nil {
		log.Fatal(err)
	}

	due := time.Date(2027, time.January, 2, 2, 0, 0, 0, time.Local)
	err = election.TryLead(context.Background(), func(ctx context.Context) error {
		return sendInvoicesFor(ctx, due)
	})
	// Nothing retries this call. If the job is running, the error is a *leaderelection.HeldError.
	if err != nil {
		log.Print(err)
	}
	// Output: sending the invoices for 2027-01-02
}
