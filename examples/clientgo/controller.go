package main

import (
	"context"
	"log"
	"time"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
)

const resyncPeriod = time.Second

// A controller reconciles the ConfigMaps of the default namespace. It can run only once, because
// neither an informer nor a queue can be restarted.
type controller struct {
	informers informers.SharedInformerFactory
	queue     workqueue.TypedInterface[string]
}

func newController(clientset kubernetes.Interface) (*controller, error) {
	c := &controller{
		informers: informers.NewSharedInformerFactoryWithOptions(clientset, resyncPeriod, informers.WithNamespace("default")),
		queue:     workqueue.NewTyped[string](),
	}
	_, err := c.informers.Core().V1().ConfigMaps().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    c.enqueue,
		UpdateFunc: func(_, object any) { c.enqueue(object) },
	})
	return c, err
}

func (c *controller) enqueue(object any) {
	if key, err := cache.MetaNamespaceKeyFunc(object); err == nil {
		c.queue.Add(key)
	}
}

// run returns when ctx is canceled and the current reconcile has ended.
func (c *controller) run(ctx context.Context) {
	c.informers.Start(ctx.Done())
	context.AfterFunc(ctx, c.queue.ShutDown)
	for {
		key, isShutDown := c.queue.Get()
		if isShutDown || ctx.Err() != nil { // a queue that is shut down still hands out its items
			return
		}
		log.Printf("reconciled %s", key) // stands for the work
		c.queue.Done(key)
	}
}
