#!/bin/bash
# Usage: run.sh PACKAGE [CASE...]
#
# Runs the given cases of cases.sh, or all of them. Each case gets two new Debian containers with the
# .deb file PACKAGE, in a network without a route out. The script needs root and these packages:
#   apt-get install systemd-container mmdebstrap debian-archive-keyring iproute2 redis-server
#
#   SUITE    the Debian release, whose image is built in .bin/ on first use (default: trixie)
#   SOURCE   the checkout that provides the units and the manual (default: this one)
#   TIMEOUT  the limit for each step, in seconds (default: 120)
set -eu

package=$(realpath -e "${1:?usage: run.sh PACKAGE [CASE...]}")
shift
here=$(dirname "$(realpath "$0")")
SOURCE=$(realpath -e "${SOURCE:-$here/../..}")
SUITE=${SUITE:-trixie}
image=$here/../../.bin/debian-$SUITE.tar

[ "$(id -u)" = 0 ] || { echo "the reboot tests need root" >&2; exit 1; }
for program in systemd-nspawn mmdebstrap ip redis-server; do
	command -v $program >/dev/null || { echo "$program is missing; see the top of $0" >&2; exit 1; }
done
if [ ! -f "$image" ]; then
	mkdir -p "$(dirname "$image")"
	mmdebstrap --variant=apt --format=tar --dpkgopt=force-unsafe-io \
		--include=systemd-sysv,dbus,cron,tzdata,redis-server "$SUITE" "$image.new"
	mv "$image.new" "$image"
fi

cgroups=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)
cgroup=$(mktemp -d "$cgroups/reboottest.XXXXXX")
work=$(mktemp -d)
trap 'find "$cgroup" -depth -type d -delete; rm -r "$work"' EXIT
chmod 755 "$cgroup"
mkdir "$work/image" "$work/case"
tar -xf "$image" --numeric-owner -C "$work/image"
export package here SOURCE cgroups cgroup work

failed=
for name in ${*:-$(sed -n 's/^test_\(.*\)() {$/\1/p' "$here/cases.sh")}; do
	SECONDS=0
	# All processes, mounts and network devices of a case disappear with its namespaces.
	if unshare --net --pid --mount-proc --kill-child \
		bash -euc '. "$here/machines.sh"; . "$here/cases.sh"; set_up; "test_$0"' "$name"; then
		echo "ok   $name (${SECONDS}s)"
	else
		echo "FAIL $name (${SECONDS}s)"
		failed=yes
	fi
done
[ -z "$failed" ]
