#!/bin/sh
# Checks the sidecar's clients with the usual tools of their languages: sh scripts/lint-clients.sh
#
# A tool that is not installed is skipped, unless LEADERTEST_REQUIRE_SERVERS is "all".
set -eu

cd "$(dirname "$0")/../examples/sidecar"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
missing=

# has NAME COMMAND... reports whether the command succeeds, and otherwise records NAME as missing.
# Searching the PATH is not enough, because a version manager such as pyenv leaves stubs there.
has() {
	name=$1
	shift
	"$@" >/dev/null 2>&1 && return
	missing="$missing${missing:+, }$name"
	return 1
}

if has flake8 flake8 --version; then
	flake8 --max-line-length 120 ./*.py
fi
if has mypy mypy --version; then # Starlette may be missing
	mypy --strict --ignore-missing-imports --no-error-summary --cache-dir "$work" ./*.py
fi
if has 'JDK 17' javac --release 17 --version; then
	javac --release 17 -Xlint:all -Werror -d "$work" Sidecar.java Worker.java
	if has libspring-context-java test -e /usr/share/java/spring3-context.jar; then
		spring=$(printf '/usr/share/java/spring3-%s.jar:' beans context core)
		javac --release 17 -Xlint:all,-path -Werror -cp "$spring$work" -d "$work" Reports.java
	fi
fi
if has node node --version; then
	for file in ./*.mjs; do node --check "$file"; done
fi
if has ruby ruby --version; then
	for file in ./*.rb; do ruby -wc "$file" >/dev/null; done
fi
if has rubocop rubocop --version; then
	rubocop --lint --force-default-config --disable-pending-cops --cache false --format emacs ./*.rb
fi
if has php php --version; then
	php -l lead.php
fi
if has shellcheck shellcheck --version; then
	shellcheck lead.sh
fi

if [ -n "$missing" ]; then
	echo "NOT CHECKED: the sidecar's clients with these tools, which are not installed: $missing"
	[ "${LEADERTEST_REQUIRE_SERVERS:-}" != all ]
fi
