package main

import (
	"strings"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/redisstore"
)

func open(kind, address string) contract.Store {
	if kind == "cluster" {
		return redisstore.New(redis.NewClusterClient(&redis.ClusterOptions{Addrs: strings.Split(address, ","), ContextTimeoutEnabled: true}))
	}
	return redisstore.New(redis.NewClient(&redis.Options{Addr: address, ContextTimeoutEnabled: true}))
}
