package contract_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/memstore"
)

// Inspect reads the store, so it reports a job's last run whichever instance ran it. The caller
// needs no election of its own, only the job's name.
func ExampleInspection_LastRun() {
	ctx := context.Background()
	store := memstore.New() // in a real program, the job's store

	// Run the job once, so that there is something to report.
	schedule, err := crontab.Parse("0 2 * * *")
	if err != nil {
		log.Fatal(err)
	}
	election, err := leaderelection.New(store, leaderelection.NewConfig("invoices"),
		leaderelection.WithSchedule(schedule), leaderelection.WithLocation(time.UTC))
	if err != nil {
		log.Fatal(err)
	}
	if _, err := election.RunNow(ctx, func(context.Context) error { return nil }); err != nil {
		log.Fatal(err)
	}

	inspection, err := store.Inspect(ctx, "invoices", 0) // 0 omits the history of terms
	if err != nil {
		log.Fatal(err)
	}
	switch run := inspection.LastRun(); {
	case run == nil:
		fmt.Println("no run is recorded")
	case run.Failed:
		fmt.Println("the last run failed:", run.Result)
	default:
		fmt.Println("the last run succeeded")
	}
	if due := inspection.NextDue(); !due.IsZero() {
		fmt.Println("the next run is due at", due.UTC().Format("15:04 MST"))
	}
	// Output:
	// the last run succeeded
	// the next run is due at 02:00 UTC
}
