#!/bin/sh
# Runs "make deb" in two clones of the current commit, and fails unless the checksums are equal. The
# builds differ in path, time, umask, time zone and locale. Uncommitted changes are not tested.
set -eu

root=$PWD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# build DIRECTORY UMASK TIME-ZONE LOCALE
build() (
	umask "$2"
	export TZ="$3" LC_ALL="$4"
	git clone --quiet --no-checkout "$root" "$work/$1"
	git -C "$work/$1" checkout --quiet --detach "$(git rev-parse HEAD)"
	mkdir "$work/$1/.bin"
	cp "$root"/.bin/nfpm-* "$work/$1/.bin"
	make --no-print-directory -C "$work/$1" deb
)

build first 022 UTC0 C
sleep 2 # so that even a fully cached build has other timestamps
build second/clone 077 EAST-14 C.UTF-8

if ! diff "$work/first/dist/SHA256SUMS" "$work/second/clone/dist/SHA256SUMS"; then
	trap - EXIT
	echo "check-reproducible: the two builds differ; both are kept in $work for comparison" >&2
	exit 1
fi
cat "$work/first/dist/SHA256SUMS"
echo "check-reproducible: both builds have these checksums"
