#!/bin/sh
# Prints the licences and notices of all that is linked into leader, for $GOOS and $GOARCH. They must be passed on
# with the binary. It compiles nothing, and fails if a module has no licence.
set -eu

fail() { echo "licenses: $*" >&2; exit 1; }

heading() { printf '\n================================================================================\n%s\n' "$1"; }

# texts ROOT FOLDER...: the licences and notices in those folders of a module.
texts() {
	root=$1
	shift
	(cd "$root" && find "$@" -maxdepth 1 -type f ! -name '*.go' \
		\( -iname 'licen[sc]e*' -o -iname 'copying*' -o -iname 'notice*' -o -iname 'patents*' \)) | LC_ALL=C sort |
		while read -r file; do
			printf '\n---- %s\n\n' "${file#./}"
			cat "$root/$file"
		done
}

own=$(go list -m)
# A line for each package: its module, the version, its own path, and where the module is.
packages=$(CGO_ENABLED=0 go list -C cmd/leader -deps -f '{{with .Module}}{{.Path}} {{.Version}} {{$.ImportPath}} {{.Dir}}{{end}}' .)

# folders MODULE: those of its packages, and all above them. Code that a module has copied has a licence of its own.
folders() {
	printf '%s\n' "$packages" | awk -v module="$1" '$1 == module {
		folder = "." substr($3, length(module) + 1)
		do print folder; while (sub("/[^/]*$", "", folder))
	}' | sort -u
}

echo "leader contains the following software of others."
heading "The runtime and the standard library of Go, $(go env GOVERSION)"
echo "Source: https://go.dev/dl/"
go=$(texts "$(go env GOROOT)" .)
printf '%s\n' "${go:-Its licence is that of golang.org/x/sys, below.}" # distributions move the file out of GOROOT

printf '%s\n' "$packages" | cut -d ' ' -f 1,2,4- | LC_ALL=C sort -u | while read -r module version root; do
	case $module in "$own" | "$own"/*) continue ;; esac
	# shellcheck disable=SC2046 # the paths of packages have no spaces
	found=$(texts "$root" $(folders "$module"))
	[ -n "$found" ] || fail "$module $version has no licence in $root: find out whether it may be passed on"
	heading "$module $version"
	case $found in *"Mozilla Public License"*)
		echo "This module is under the Mozilla Public License 2.0, and unchanged. You can get its source under that licence."
		;;
	esac
	echo "Source: go mod download $module@$version, or see https://pkg.go.dev/$module@$version"
	printf '%s\n' "$found"
done
