package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
	coordination "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/gentype"
	"k8s.io/client-go/rest"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/kubernetesstore"
	"example.com/leaderelection/leaderhttp"
	"example.com/leaderelection/redisstore"
	"example.com/leaderelection/sharding"
)

// shards is the number of shards that the tests expect.
const shards = 32

// scheduler is a program that embeds the library, as the comment at the top of
// deploy/kubernetes/embedded.yaml describes.
func scheduler(ctx context.Context) error {
	store, err := openStore()
	if err != nil {
		return err
	}
	handler := leaderhttp.New()
	election, err := leaderelection.New(store, newConfig(), leaderelection.WithObserver(handler))
	if err != nil {
		return err
	}
	serve(handler)
	return election.Lead(ctx, func(term context.Context) error {
		workInTerm(ctx, term, os.Getenv("LEADER_KEY"), stepInterval)
		return nil
	})
}

func shardedScheduler(ctx context.Context) error {
	store, err := openStore()
	if err != nil {
		return err
	}
	handler := leaderhttp.New()
	serve(handler)
	return sharding.Lead(ctx, store, *newConfig(), shards, func(term context.Context, shard int) error {
		// A longer interval keeps the log of all shards below the kubelet's rotation size.
		workInTerm(ctx, term, fmt.Sprintf("%s/%d", os.Getenv("LEADER_KEY"), shard), 4*stepInterval)
		return nil
	}, leaderelection.WithObserver(handler))
}

// workInTerm works until the term ends. It stops immediately if the lease was lost, and takes
// shutdownTime if the process is terminating.
func workInTerm(process, term context.Context, election string, interval time.Duration) {
	number, _ := leaderelection.TermFromContext(term)
	work(term, election, number, interval)
	if process.Err() != nil {
		work(afterShutdown(process), election, number, interval)
	}
}

func newConfig() *leaderelection.Config {
	config := leaderelection.NewConfig(os.Getenv("LEADER_KEY"))
	config.InstanceID = os.Getenv("POD_NAME")
	return config
}

func openStore() (contract.Store, error) {
	url := os.Getenv("REDIS_URL")
	if url == "" {
		return openLeases()
	}
	options, err := redis.ParseURL(url)
	if err != nil {
		return nil, err
	}
	return redisstore.New(redisstore.NewClient(options, newConfig())), nil
}

// openLeases builds a client for Leases only, because a full clientset takes minutes to compile.
func openLeases() (contract.Store, error) {
	config, err := rest.InClusterConfig()
	if err != nil {
		return nil, err
	}
	namespace, err := os.ReadFile("/var/run/secrets/kubernetes.io/serviceaccount/namespace")
	if err != nil {
		return nil, err
	}
	scheme := runtime.NewScheme()
	if err := coordination.AddToScheme(scheme); err != nil {
		return nil, err
	}
	config.QPS, config.APIPath, config.GroupVersion = -1, "/apis", &coordination.SchemeGroupVersion
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	client, err := rest.RESTClientFor(config)
	if err != nil {
		return nil, err
	}
	return kubernetesstore.New(gentype.NewClientWithList(
		"leases", client, runtime.NewParameterCodec(scheme), string(namespace),
		func() *coordination.Lease { return new(coordination.Lease) },
		func() *coordination.LeaseList { return new(coordination.LeaseList) })), nil
}
