#!/bin/sh
# Runs tests with the latest releases of their libraries. The versions are not pinned, so that the
# nightly run reports a release that breaks something. The argument selects the tests:
#   stores    the stores, with each Redis and SQL client
#   operator  the example for operators, with controller-runtime
set -eu

go=${GO:-go}
copy=$PWD/.bin/newest
mkdir -p .bin
failed=

# run MODULE CLIENTS ARGUMENT... runs go test with a copy of go.mod that selects the latest clients.
run() {
	module=$1
	clients=$2
	shift 2
	cp "$module/go.mod" "$copy.mod"
	cp "$module/go.sum" "$copy.sum"
	# With -mod=mod, go test adds the checksums that the clients' other packages need.
	"$go" -C "$module" get -modfile "$copy.mod" $(printf '%s@latest ' $clients) &&
		"$go" -C "$module" list -modfile "$copy.mod" -m $clients &&
		"$go" -C "$module" test -modfile "$copy.mod" -mod=mod ${TEST_FLAGS:-} "$@" ||
		failed="$failed $module/go.mod"
}

pgx=github.com/jackc/pgx/v5
mysql=github.com/go-sql-driver/mysql

case ${1:-} in
stores)
	run . github.com/redis/go-redis/v9 ./redisstore
	run rueidisstore github.com/redis/rueidis .
	run postgresstore "$pgx github.com/lib/pq" ./...
	run mysqlstore "$mysql" ./...
	# The command rebuilds the drivers' settings for each connection, which the stores' tests don't cover.
	run cmd/leader "$pgx $mysql github.com/redis/go-redis/v9" ./internal/stores
	;;
operator)
	# The example relies on how controller-runtime calls the lock of its built-in election.
	run examples sigs.k8s.io/controller-runtime -race ./operator
	;;
*)
	echo "usage: sh scripts/test-newest-clients.sh stores|operator" >&2
	exit 2
	;;
esac

[ -z "$failed" ] || {
	echo "test-newest-clients: FAILED with the latest clients in$failed" >&2
	exit 1
}
