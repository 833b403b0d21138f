#!/bin/sh
# Prints the directories of a set of Go modules, one per line:
#   all          every module in the repository
#   published    the modules that a release tags
#   unpublished  the other modules
#   aligned      the modules that require the same version of every dependency
set -eu

case ${1:-} in
all) find . \( -name '.?*' -o -path ./dist \) -prune -o -name go.mod -print | sed 's|/go.mod$||; s|^\./||' | LC_ALL=C sort ;;
published) echo . && sed -n "s/^published='\([^']*\)'.*/\1/p" scripts/release.sh | tr ' ' '\n' ;;
unpublished) sh "$0" all | grep -vxF "$(sh "$0" published)" ;;
aligned) sh "$0" all | grep -Ex 'cmd/leader|bench|examples|deploy|deploy/validate' ;;
*)
	echo "usage: sh scripts/modules.sh all|published|unpublished|aligned" >&2
	exit 2
	;;
esac
