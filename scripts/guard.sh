#!/bin/sh
# Runs the benchmarks of the root package and of redisstore, those of the commit SINCE and those
# of this tree in turn, and shows them side by side. It judges nothing.
set -eu

since=${SINCE:-HEAD}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/tree" "$work/before" "$work/now"
ln -s "$PWD/docs" "$work/docs" # the user of the benchmarks has the permissions of ../docs/redis.md
git archive "$since" | tar -x -C "$work/tree"
(cd "$work/tree" && go test -c -o "$work/before/" . ./redisstore)
go test -c -o "$work/now/" . ./redisstore

# On one core, a round trip takes what client and server compute. On several it takes,
# above all, what it takes to wake a core up, and that varies twofold.
one_core=$(taskset -c 0 true 2>/dev/null && echo taskset -c 0) || true

echo "measuring, for a minute"
flags='-test.run ^$ -test.bench . -test.benchtime 100ms -test.timeout 1m'
for round in $(seq "${ROUNDS:-10}"); do
	for version in before now; do
		for run in ./leaderelection.test "$one_core ./redisstore.test"; do
			(cd "$work/$version" && $run $flags) >"$work/run.txt" || { cat "$work/run.txt" >&2; exit 1; }
			cat "$work/run.txt" >>"$work/$version.txt"
		done
	done
done

cd bench
# What did not change seems to at -alpha 0.05 in one row of twenty, and there are more.
go tool benchstat -alpha 0.001 "$since=$work/before.txt" "now=$work/now.txt"
