//go:build linux || darwin || windows

package filestore_test

import (
	"context"
	"fmt"
	"os"

	"example.com/leaderelection"
	"example.com/leaderelection/filestore"
)

// Two instances that use the same directory lead one after the other. They are usually separate
// processes, and the directory is a fixed one such as /var/lib/leader.
func Example() {
	dir, err := os.MkdirTemp("", "leader")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)

	for _, name := range []string{"blue", "green"} {
		election, err := leaderelection.New(filestore.New(dir), leaderelection.NewConfig("scheduler"))
		if err != nil {
			panic(err)
		}
		ctx, stop := context.WithCancel(context.Background())
		err = election.Lead(ctx, func(ctx context.Context) error {
			fmt.Println(name, "leads")
			stop() // in a real program, a signal cancels the context
			<-ctx.Done()
			return nil
		})
		if err != nil {
			panic(err)
		}
	}
	// Output:
	// blue leads
	// green leads
}
