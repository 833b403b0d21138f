#!/bin/sh
# Runs the benchmarks of the root package and of redisstore, alternating between the commit SINCE
# and the working tree, and prints the results side by side. A regression does not fail the script.
set -eu

since=${SINCE:-HEAD}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/tree" "$work/before" "$work/now"
ln -s "$PWD/docs" "$work/docs" # the benchmarks read their Redis user's permissions from ../docs/stores/redis-users.md
PATH=$PATH:$PWD/.bin # outside the repository, the benchmarks cannot find the servers of make setup
git archive "$since" | tar -x -C "$work/tree"
(cd "$work/tree" && go test -c -o "$work/before/" . ./redisstore)
go test -c -o "$work/now/" . ./redisstore

# On one core, a round trip measures the CPU time of the client and the server. On several cores it
# mostly measures the time to wake a core, which varies by a factor of two.
one_core=$(taskset -c 0 true 2>/dev/null && echo taskset -c 0) || true

echo "running the benchmarks; this takes about a minute"
flags='-test.run ^$ -test.bench . -test.benchtime 100ms -test.timeout 1m'
for _ in $(seq "${ROUNDS:-10}"); do
	for version in before now; do
		for run in ./leaderelection.test "$one_core ./redisstore.test"; do
			(cd "$work/$version" && $run $flags) >"$work/run.txt" || { cat "$work/run.txt" >&2; exit 1; }
			cat "$work/run.txt" >>"$work/$version.txt"
		done
	done
done

cd bench
# At -alpha 0.05, one row in twenty would be a false positive, and there are more than twenty rows.
go tool benchstat -alpha 0.001 "$since=$work/before.txt" "now=$work/now.txt"
