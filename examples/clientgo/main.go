// Clientgo is a Kubernetes controller before and after its migration from client-go's election.
// before.go and after.go have the two elections, and docs/guides/moving.md has the steps.
//
// Run it in two terminals, with a kubeconfig for a test cluster. Set ELECTION=client-go in either
// terminal to use the old election there:
//
//	go run .
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	// A follower's wait ends with an error when it is stopped, which is not a failure.
	if err := start(ctx); err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
	stop()
}

func start(ctx context.Context) error {
	// Replace a dead connection after 4 s instead of 45 s, or the leader loses its term.
	for _, name := range []string{"HTTP2_READ_IDLE_TIMEOUT_SECONDS", "HTTP2_PING_TIMEOUT_SECONDS"} {
		if err := os.Setenv(name, "2"); err != nil {
			return err
		}
	}
	rules := clientcmd.NewDefaultClientConfigLoadingRules() // also works in a pod
	cluster, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, nil).ClientConfig()
	if err != nil {
		return err
	}
	clientset, err := kubernetes.NewForConfig(cluster)
	if err != nil {
		return err
	}
	controller, err := newController(clientset)
	if err != nil {
		return err
	}

	// The election gets its own clientset, because a rate limit would delay renewals.
	cluster.QPS = -1
	electionClientset, err := kubernetes.NewForConfig(cluster)
	if err != nil {
		return err
	}
	if os.Getenv("ELECTION") == "client-go" {
		runBefore(ctx, electionClientset, controller.run)
		return nil
	}
	return runAfter(ctx, electionClientset, controller.run)
}
