//go:build linux || darwin || windows

// Command standalone is "leader demo" without flags. "make demo" builds it because it compiles much
// faster than the leader command, which imports the clients of all stores.
package main

import (
	"context"
	"log"
	"os"

	"github.com/redis/go-redis/v9/logging"

	"example.com/leaderelection/cmd/leader/internal/demo"
)

func main() {
	logging.Disable()    // go-redis would only report the failures that the demo injects
	_ = demo.Candidate() // returns only if this process is not one of the demo's candidates
	if err := demo.Run(context.Background(), os.Stdout, demo.Settings{TTL: demo.DefaultTTL}); err != nil {
		log.Fatal(err)
	}
}
