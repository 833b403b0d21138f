#!/bin/sh
# Renames the module in go.mod, in every import and in the documentation. Until it is published, the
# module is named example.com/leaderelection.
set -eu

module=${1:-}
case "$module" in
*.*/*) ;;
*)
	echo "usage: make module MODULE=github.com/you/leaderelection" >&2
	exit 2
	;;
esac
old=$(go list -m)
[ "$module" != "$old" ] || exit 0

git ls-files -z -- '*.go' '*.go.txt' '*.md' 'Makefile' '*.yml' '*.yaml' 'go.mod' '**/go.mod' |
	xargs -0 grep -lZF -- "$old" |
	OLD="$old" NEW="$module" xargs -0 perl -pi -e 's/\Q$ENV{OLD}\E(?![\w-])/$ENV{NEW}/g'
# The new name changes the sort order of imports and requirements.
git diff -z --name-only -- '*.go' | xargs -0 gofmt -w
git ls-files -- go.mod '**/go.mod' | while read -r file; do (cd "$(dirname "$file")" && go mod tidy); done
go build ./...
echo "renamed $old to $module; review the changes with git diff, then commit them"
