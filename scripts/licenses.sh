#!/bin/sh
# Prints the licenses and notices of everything that is linked into leader for $GOOS and $GOARCH.
# They must be distributed with the binary. The script compiles nothing, and fails if a module has
# no license.
set -eu

fail() { echo "licenses: $*" >&2; exit 1; }

heading() { printf '\n================================================================================\n%s\n' "$1"; }

# texts ROOT FOLDER... prints the licenses and notices in the given directories of a module.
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
# One line per package: module path, module version, import path and module directory.
packages=$(CGO_ENABLED=0 go list -C cmd/leader -deps -f '{{with .Module}}{{.Path}} {{.Version}} {{$.ImportPath}} {{.Dir}}{{end}}' .)

# folders MODULE lists the directories of the module's linked packages, and all their parents. Code
# that a module has copied from elsewhere has a separate license.
folders() {
	printf '%s\n' "$packages" | awk -v module="$1" '$1 == module {
		folder = "." substr($3, length(module) + 1)
		do print folder; while (sub("/[^/]*$", "", folder))
	}' | sort -u
}

echo "leader contains the following third-party software."
heading "The runtime and the standard library of Go, $(go env GOVERSION)"
echo "Source: https://go.dev/dl/"
go=$(texts "$(go env GOROOT)" .)
printf '%s\n' "${go:-Go has the same license as golang.org/x/sys, below.}" # distributions move the file out of GOROOT

printf '%s\n' "$packages" | cut -d ' ' -f 1,2,4- | LC_ALL=C sort -u | while read -r module version root; do
	case $module in "$own" | "$own"/*) continue ;; esac
	# shellcheck disable=SC2046 # package paths contain no spaces
	found=$(texts "$root" $(folders "$module"))
	[ -n "$found" ] || fail "$module $version has no license in $root: check whether it may be redistributed"
	heading "$module $version"
	case $found in *"Mozilla Public License"*)
		echo "This module is licensed under the Mozilla Public License 2.0 and is unmodified. Its source is available under that license."
		;;
	esac
	echo "Source: go mod download $module@$version, or see https://pkg.go.dev/$module@$version"
	printf '%s\n' "$found"
done
