#!/bin/sh
# Renames the module in every tracked text file: make module MODULE=github.com/you/leaderelection
# It fails if the old name remains anywhere, except in the files that must never change.
set -eu

fail() { echo "module: $*" >&2; exit 1; }

NEW=${1:-}
case "$NEW" in
*[!A-Za-z0-9._~/-]* | */) fail "'$NEW' is not a module path: make module MODULE=github.com/you/leaderelection" ;;
*.*/*) ;;
*)
	echo "usage: make module MODULE=github.com/you/leaderelection" >&2
	exit 2
	;;
esac
OLD=$(go list -m)
[ "$NEW" != "$OLD" ] || exit 0
export OLD NEW

# search runs git grep on all files except two kinds: Lua scripts, which Redis identifies by their
# hash, and the examples of what releases have stored.
search() { git grep "$@" -- ':!*.lua' ':!*testdata/format[0-9]*'; }

# shellcheck disable=SC2016 # perl expands the variables
search -IlzF -e "$OLD" | xargs -0 perl -pi -e 's/(?<![\w.-])\Q$ENV{OLD}\E(?![\w-])/$ENV{NEW}/g'

# This search is wider than the replacement. It also finds the name in binary files, in another
# case, and with escaped punctuation, as in a regular expression or an encoded URL. The new name is
# removed first if it contains the old one, as .../v2 does.
PATTERN=$(printf %s "$OLD" | sed 's/[^A-Za-z0-9]/.{1,3}/g')
export PATTERN
remaining=$(search -lizE -e "$PATTERN" | perl -0 -ne '
	chomp(my $name = $_);
	open(my $file, "<", $name) or die "$name: $!";
	my $text = do { local $/; <$file> };
	$text =~ s/\Q$ENV{NEW}\E//g if $ENV{NEW} =~ /$ENV{PATTERN}/i;
	print "  $name\n" if $text =~ /$ENV{PATTERN}/i')

# The new name changes the sort order of imports and requirements.
git diff -z --name-only -- '*.go' | xargs -0 gofmt -w
sh scripts/tidy.sh
go build ./...

[ -z "$remaining" ] || fail "these files still contain $OLD in a form that must be renamed by hand:
$remaining"
echo "renamed $OLD to $NEW; review the changes with git diff, then commit them"
