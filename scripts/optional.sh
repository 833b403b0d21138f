#!/bin/sh
# Names the optional programs that are missing, because go test does not show skipped tests:
#   sh scripts/optional.sh PROGRAM...
set -eu

PATH=$PATH:/usr/sbin:$PWD/.bin
missing=
for program in "$@"; do
	command -v "$program" >/dev/null || missing="$missing${missing:+, }$program"
done
[ -z "$missing" ] || echo "these optional programs are missing, so their tests are skipped: $missing"
