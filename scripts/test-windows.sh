#!/bin/sh
# Tests the Windows build: the packages that need no server, the command with its demo, and the
# ticker guide's program. It runs in Git Bash on Windows, and elsewhere under Wine, which it installs
# for root on Debian. Wine does not reproduce Windows' races, permissions or disk flushes.
set -eu

go=${GO:-go}
root=$PWD
work=$(mktemp -d)
memory=
pids=
# shellcheck disable=SC2086 # a list of numbers
trap 'kill $pids 2>/dev/null || true; wait; rm -rf "$work" ${memory:+"$memory"}' EXIT

packages='. ./register ./memstore ./filestore ./sharding ./leaderelectiontest ./internal/checker ./internal/sharedclock'

install_wine() {
	install='apt-get install -y --no-install-recommends wine wine64 binutils-mingw-w64-x86-64'
	[ "$(id -u)" -eq 0 ] || { echo "test-windows: Wine is missing: run '$install' as root" >&2; exit 1; }
	apt-get update
	$install
}

# Go needs ProcessPrng, which Wine 8 lacks, so a DLL forwards it to the equivalent RtlGenRandom.
create_wine_prefix() {
	dll=$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll
	[ ! -e "$dll" ] || return 0
	mkdir -p "$WINEPREFIX"
	wine wineboot --init
	wine winecfg -v win10
	[ ! -e "$dll" ] || return 0
	printf 'LIBRARY bcryptprimitives\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n' >"$work/random.def"
	x86_64-w64-mingw32-as -o "$work/empty.o" </dev/null
	x86_64-w64-mingw32-ld --shared --entry 0 -o "$dll" "$work/empty.o" "$work/random.def"
}

# Wine 8 also lacks the call that os.RemoveAll prefers, which fails the cleanup of t.TempDir. An
# overlay adds a test file to each package that selects the standard library's fallback.
write_overlay() {
	entries=
	for dir in "$@"; do
		name=$($go list -C "$dir" -f '{{.Name}}')
		cat >"$work/$name.go" <<-END
			package $name
			import _ "unsafe"
			//go:linkname useDeleteFallback internal/syscall/windows.TestDeleteatFallback
			var useDeleteFallback bool
			func init() { useDeleteFallback = true }
		END
		entries="$entries${entries:+,}\"$root/$dir/wine_test.go\": \"$work/$name.go\""
	done
	echo "{\"Replace\": {$entries}}" >"$work/overlay.json"
}

wine=
flags=
if [ "$($go env GOHOSTOS)" != windows ]; then
	case $work in *' '*) echo "test-windows: set TMPDIR to a path without spaces" >&2; exit 1 ;; esac
	{ command -v wine && command -v x86_64-w64-mingw32-ld; } >/dev/null || install_wine
	export GOOS=windows GOARCH=amd64
	export WINEPREFIX="${WINEPREFIX:-$root/.bin/wine}" WINEDEBUG=-all WINEDLLOVERRIDES='mscoree=;mshtml=;winemenubuilder.exe='
	create_wine_prefix
	memory=$(mktemp -d /dev/shm/wine.XXXXXX || mktemp -d) # syncing to a busy disk can outlast a short lease
	wine reg add 'HKCU\Environment' /v TMP /d "Z:$memory" /f >/dev/null
	# shellcheck disable=SC2086 # a list of paths without spaces
	write_overlay $packages cmd/leader/e2e cmd/leader/internal/demo
	wine=wine
	flags="-exec=wine -overlay=$work/overlay.json -ldflags=-checklinkname=0"
fi

status=0
# shellcheck disable=SC2086 # lists of words without spaces
{
	$go test -C cmd/leader -timeout 30m -vet=off $flags ./e2e ./internal/demo || status=1
	$go test -timeout 30m -vet=off $flags $packages || status=1
}

# await TEXT FILE waits up to a minute for the text to appear in the file.
await() {
	for _ in $(seq 60); do
		grep -q "$1" "$2" && return
		sleep 1
	done
	echo "test-windows: the guide's program did not log \"$1\":" >&2
	cat "$2" >&2
	exit 1
}

awk '/^package main/ { found = 1 } found && /^```/ { exit } found' docs/guides/ticker.md >"$work/main.go"
$go build -o "$work/scheduler.exe" "$work/main.go"
cd "$work"
working="sending a batch"
$wine ./scheduler.exe </dev/null >first.log 2>&1 &
first=$! pids=$!
await "$working" first.log
$wine ./scheduler.exe </dev/null >second.log 2>&1 &
pids="$pids $!"
await following second.log
if grep "$working" second.log; then
	echo "test-windows: both instances of the guide's program are working" >&2
	exit 1
fi
kill -INT "$first"
await "$working" second.log
cd "$root"
echo "ok  	the guide's program"
exit $status
