#!/bin/sh
# Records `leader demo` as docs/images/demo.svg. Requires tmux, jq and npx. Run it on an idle machine,
# because the demo displays measured times.
#
# tmux renders the screens because svg-term misinterprets some of the demo's output.
set -eu
cd "$(dirname "$0")/.."
make build

columns=100 rows=25
cast=$(mktemp)
terminal="tmux -L record-demo-$$ -f /dev/null"
trap '$terminal kill-server 2>/dev/null || true; rm -f "$cast"' EXIT

$terminal new-session -d -x $columns -y $rows '.bin/leader demo; sleep 8' \; set status off
begun=$(jq -n now)
# The extra column keeps a full line from spilling into the next screen.
jq -cn "{version: 2, width: ($columns + 1), height: $rows}" >"$cast"
shown=
while screen=$($terminal capture-pane -ep 2>/dev/null); do
	if [ "$screen" != "$shown" ]; then
		printf '\033[m\033[H\033[J%s' "$screen" |
			jq -Rsc "[now - $begun, \"o\", gsub(\"\n\"; \"\r\n\")]" >>"$cast"
		shown=$screen
	fi
	sleep 0.1
done
jq -cn "[now - $begun, \"o\", \"\"]" >>"$cast" # holds the last screen for a while
npx --yes svg-term-cli@2.1.1 --in "$cast" --out docs/images/demo.svg --no-cursor --window
