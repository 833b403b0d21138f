#!/bin/sh
# Tests the stores against other server versions, one at a time:
#   sh scripts/test-servers.sh redis-8 postgres-18
set -eu

sh scripts/other-servers.sh "$@"
before=$PATH
failed=

# run MODULE ARGUMENT... runs tests, which use the first servers that they find on the PATH.
run() {
	module=$1
	shift
	"${GO:-go}" -C "$module" test ${TEST_FLAGS:-} -count=1 "$@" || failed="$failed $name"
}

for name in "$@"; do
	export PATH="$PWD/.bin/servers/$name:$before"
	case $name in
	redis-* | valkey-*)
		redis-server --version
		run . ./redisstore
		run . ./internal/testkit/redisfacts
		run rueidisstore .
		run cmd/leader ./internal/doctor
		;;
	postgres-*)
		postgres --version
		run postgresstore ./...
		# The command has a newer pgx, whose authors no longer test the oldest servers that we support.
		run cmd/leader example.com/leaderelection/postgresstore/...
		run cmd/leader -run PostgreSQL ./e2e
		;;
	mariadb-* | mysql-*)
		mysqld --version
		run mysqlstore .
		;;
	etcd-*)
		etcd --version | head -n 1
		run cmd/leader example.com/leaderelection/etcdstore
		run cmd/leader ./internal/stores
		;;
	esac
done
[ -z "$failed" ] || {
	echo "test-servers: FAILED on$failed" >&2
	exit 1
}
