// Command program runs one empty task with TryLead. Its arguments are a store's URL and an election's
// name. With a number as a third argument, it instead stores that many finished jobs.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"net/url"
	"os"
	"strconv"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/clientcmd"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/etcdstore"
	"example.com/leaderelection/filestore"
	"example.com/leaderelection/kubernetesstore"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/redisstore"
)

func main() {
	store := open(must(url.Parse(os.Args[1])))
	name := os.Args[2]
	if len(os.Args) > 3 {
		check(fill(store, name, must(strconv.Atoi(os.Args[3]))))
		return
	}
	election := must(leaderelection.New(store, leaderelection.NewConfig(name)))
	check(election.TryLead(context.Background(), func(context.Context) error {
		fmt.Println("ran")
		return nil
	}))
}

func fill(store contract.Store, prefix string, jobs int) error {
	var group errgroup.Group
	group.SetLimit(16)
	for job := range jobs {
		group.Go(func() error { return finishJob(store, fmt.Sprint(prefix, job)) })
	}
	return group.Wait()
}

// finishJob asks for a very short lease, because a new election can start with a quarantine of that length.
func finishJob(store contract.Store, name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	who := contract.Candidate{Key: name, ID: "filler", Hostname: "host", TTL: time.Millisecond}
	for {
		state, err := store.Acquire(ctx, contract.Bid{Candidate: who, Claim: name})
		if err != nil {
			return err
		}
		if state.Verdict == contract.Granted {
			lease := contract.Lease{Candidate: who, Claim: name, Term: state.Term, Since: state.Now}
			return store.Release(ctx, lease, contract.End{Reason: contract.ReasonFinished, Done: &contract.Outcome{Per: time.Hour}})
		}
		time.Sleep(who.TTL)
	}
}

func open(u *url.URL) contract.Store {
	switch u.Scheme {
	case "redis":
		return redisstore.New(redisstore.NewClient(&redis.Options{Addr: u.Host}, nil))
	case "postgres":
		return postgresstore.New(must(sql.Open("pgx", u.String())))
	case "mysql":
		return mysqlstore.New(must(sql.Open("mysql", u.User.String()+"@tcp("+u.Host+")"+u.Path)))
	case "etcd":
		return etcdstore.New(must(clientv3.New(clientv3.Config{Endpoints: []string{u.Host}})))
	case "kubernetes":
		config := must(clientcmd.BuildConfigFromFlags("", u.Query().Get("kubeconfig")))
		config.QPS = -1
		return kubernetesstore.New(must(coordination.NewForConfig(config)).Leases(u.Host))
	default:
		return filestore.New(u.Path)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
