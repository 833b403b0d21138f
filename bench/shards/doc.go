// Package shards measures package sharding with real processes and servers, next to release v0.3.0.
// Its tests print the tables of docs/guides/sharding.md. They take minutes, so each needs a flag.
package shards
