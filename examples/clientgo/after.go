package main

import (
	"context"
	"time"

	"k8s.io/client-go/kubernetes"

	"example.com/leaderelection"
	"example.com/leaderelection/kubernetesstore"
)

// runAfter leads for one term. The program must exit when it returns, even without an error.
func runAfter(ctx context.Context, clientset kubernetes.Interface, runControllers func(context.Context)) error {
	store := kubernetesstore.New(clientset.CoordinationV1().Leases("default"))
	config := leaderelection.NewConfig("controller") // the Lease's name
	config.LockTTL = 15 * time.Second                // LeaseDuration
	election, err := leaderelection.New(store, config)
	if err != nil {
		return err
	}
	term, err := leaderelection.Acquire(ctx, election)
	if err != nil {
		return err
	}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		runControllers(term.Context()) // canceled at a shutdown, a step-down or a lost lease
	}()
	lease := leaderelection.LeaseContext(term.Context())
	select {
	case <-stopped:
		return term.Release()
	case <-lease.Done(): // another instance is about to lead, so don't wait for the controllers
		return context.Cause(lease)
	}
}
