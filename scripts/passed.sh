#!/bin/sh
# Prints the last line of a test target: sh scripts/passed.sh WHAT OPTIONAL-PROGRAM...
# It names the optional programs that are missing, because go test does not show skipped tests.
set -eu

what=$1
shift
PATH=$PATH:/usr/sbin:$PWD/.bin
missing=
for program in "$@"; do
	command -v "$program" >/dev/null || missing="$missing${missing:+, }$program"
done
echo "PASSED: $what. Optional programs missing${missing:+ (tests skipped)}: ${missing:-none}."
