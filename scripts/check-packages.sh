#!/bin/sh
# Checks that the output of "make package" or "make deb" is complete, and runs the binary that was
# built for this machine. Nothing is installed.
set -eu

fail() { echo "check-packages: $*" >&2; exit 1; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
commit=$(git rev-parse HEAD)
arch=$(go env GOARCH)

# has_manual LIST DIRECTORY fails unless the package listing LIST has these files in DIRECTORY: the
# manual, the sidecar's clients, and whatever the help and the messages name by its path.
has_manual() {
	while read -r file; do
		grep -q "$2/$file\$" "$1" || fail "$2/$file is not in $1: $(cat "$1")"
	done <"$work/manual"
}

(cd dist && sha256sum --quiet --check SHA256SUMS) || fail "the checksums don't match"
for archive in dist/*.tar.gz; do
	tar -tzf "$archive" >"$work/archive"
	for file in './leader\(.exe\)\?' /LICENSE /THIRD-PARTY-LICENSES /man/leader-run.1.gz /completions/_leader /leader@.service; do
		grep -q "$file\$" "$work/archive" || fail "$file is not in $archive: $(cat "$work/archive")"
	done
	# Read the list of linked modules from the binary itself.
	unpacked=$(mktemp -d "$work/XXXXXX")
	tar -xzf "$archive" -C "$unpacked" --strip-components 1
	go version -m "$unpacked" | awk -v own="$(go list -m)" '$1 == "dep" && index($2, own) != 1 { print $2, $3 }' >"$work/modules"
	[ -s "$work/modules" ] || fail "the binary in $archive lists no modules"
	if missing=$(grep -vxFf "$unpacked/THIRD-PARTY-LICENSES" "$work/modules"); then
		fail "$archive is missing the licenses of $missing"
	fi
	program=$(find "$unpacked" -name leader -o -name leader.exe)
	grep -ahoE '(docs|deploy)/[a-z0-9/_-]+\.(md|yaml)' "$program" >"$work/named" || fail "the binary in $archive names no page"
	git ls-files docs examples/sidecar | sort -u - "$work/named" >"$work/manual"
	has_manual "$work/archive" '^leader-[^/]*'
done

# has LIST FILE... fails unless the package listing LIST contains every FILE.
has() {
	list=$1
	shift
	for file in "$@"; do
		grep -q "$file" "$list" || fail "$file is not in $list: $(cat "$list")"
	done
}

set -- /usr/bin/leader /usr/lib/systemd/system/leader@.service /usr/share/man/man1/leader-run.1.gz \
	/usr/share/bash-completion/completions/leader /usr/share/fish/vendor_completions.d/leader.fish /etc/leader

if command -v dpkg-deb >/dev/null; then
	for package in dist/*.deb; do
		dpkg-deb --contents "$package" >"$work/deb"
		has "$work/deb" "$@" /usr/share/doc/leader/copyright /usr/share/doc/leader/THIRD-PARTY-LICENSES
		has_manual "$work/deb" /usr/share/doc/leader
		dpkg-deb --info "$package" prerm | grep -q 'systemctl stop' || fail "removing $package leaves units running"
		grep -q '^drwxr-xr-x root/root .*/etc/leader/$' "$work/deb" || fail "/etc/leader in $package must have mode 0755 so that leader can look for config.yaml"
	done
	dpkg-deb --extract dist/*_"$arch".deb "$work/root"
	go version -m "$work/root/usr/bin/leader" | grep -q "vcs\.revision=$commit\$" ||
		fail "the binary is not stamped with commit $commit (Go records the commit in a clone, but not in a git worktree)"
	echo "check-packages: $("$work/root/usr/bin/leader" version)"
	gzip -dc "$work/root/usr/share/man/man1/leader-run.1.gz" | grep -q LEADER_TERM || fail "leader-run.1.gz is not the manual page of leader run"
fi
if command -v rpm >/dev/null; then
	for package in dist/*.rpm; do
		rpm --query --list --package "$package" >"$work/rpm"
		has "$work/rpm" "$@" /usr/share/licenses/leader/LICENSE /usr/share/licenses/leader/THIRD-PARTY-LICENSES
		has_manual "$work/rpm" /usr/share/doc/leader
		rpm --query --scripts --package "$package" | grep -q 'systemctl stop' || fail "removing $package leaves units running"
	done
fi
