#!/bin/sh
# Installs what the tests need besides Go: redis-server, the PostgreSQL server, MariaDB, groff for
# the manual pages, and kubectl and systemd-analyze for the files in deploy/. It also downloads the
# Go modules that the tests import. Programs that are already installed are skipped. The tests start
# their own servers and need no service, but the packages of Debian and Ubuntu may start one.
set -eu

has() { command -v "$1" >/dev/null 2>&1; }

has_redis() { has redis-server; }

# Many systems keep initdb off the PATH, so search the same places as internal/testkit/postgrestest.
has_postgres() {
	has initdb && return
	for program in /usr/lib/postgresql/*/bin/initdb /usr/pgsql-*/bin/initdb /usr/libexec/postgresql*/initdb \
		/opt/homebrew/opt/postgresql*/bin/initdb /usr/local/opt/postgresql*/bin/initdb; do
		[ -x "$program" ] && return
	done
	return 1
}

as_root() {
	if [ "$(id -u)" -eq 0 ]; then
		"$@"
	elif has sudo; then
		sudo "$@"
	else
		echo "setup: $what is missing, and installing it requires root: run '$*' as root" >&2
		exit 1
	fi
}

# retry COMMAND... tries the command up to three times, because downloads sometimes fail.
retry() { "$@" || { sleep 5 && "$@"; } || { sleep 15 && "$@"; }; }

# install WHAT APT DNF APK PACMAN BREW installs a program. WHAT describes it in messages, and the
# other arguments are its package name for each package manager.
updated=
install() {
	what=$1
	echo "setup: installing $what"
	if has apt-get; then
		[ -n "$updated" ] || retry as_root apt-get update -q
		updated=yes
		# RUNLEVEL=1 keeps the packages from starting their services, except under systemd.
		retry as_root env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 \
			apt-get install -q -y --no-install-recommends -o DPkg::Lock::Timeout=300 "$2"
	elif has dnf; then
		as_root dnf install -y "$3"
	elif has apk; then
		as_root apk add "$4"
	elif has pacman; then
		as_root pacman -S --noconfirm --needed "$5"
	elif has brew; then
		brew install "$6"
	else
		echo "setup: found no supported package manager (apt-get, dnf, apk, pacman, brew): install $what manually" >&2
		exit 1
	fi
}

still_missing() {
	echo "setup: $1 is still missing: install it manually" >&2
	exit 1
}

has_redis || install redis-server redis-server redis redis redis redis || true
# For systems that ship Valkey instead.
has_redis || ! has dnf || install redis-server - valkey-compat-redis - - -
has_redis || still_missing redis-server

has_postgres || install "the PostgreSQL server" postgresql postgresql-server postgresql postgresql postgresql
has_postgres || still_missing initdb

has_mariadb() { has mysqld || [ -x /usr/sbin/mysqld ]; }
has_mariadb || (install MariaDB mariadb-server-core mariadb-server mariadb mariadb mariadb) ||
	echo "setup: continuing without MariaDB: the tests that need it are SKIPPED"

has groff || install groff groff-base groff-base groff groff groff
has groff || still_missing groff

# Ubuntu has no package for kubectl.
has kubectl || (install kubectl kubernetes-client kubernetes-client kubectl kubectl kubectl) ||
	echo "setup: continuing without kubectl: make test works without it, but install it manually for make test-rest"

# macOS and Alpine have no systemd.
[ "$(uname)" != Linux ] || has apk || has systemd-analyze || install systemd-analyze systemd systemd - systemd -

# Download the modules that make test compiles. If this fails, go test reports the error later.
retry "${GO:-go}" -C cmd/leader mod download || true

# Programs that only a few tests need are not installed. Warn here, because go test does not show
# skipped tests.
for program in promtool prometheus pgbouncer; do
	has "$program" || echo "setup: $program is not installed, so the tests that need it are SKIPPED (apt-get install prometheus pgbouncer)"
done
