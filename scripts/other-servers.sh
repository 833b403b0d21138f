#!/bin/sh
# Downloads other server versions into .bin/servers/, one directory each, and changes nothing else
# on the system:
#   sh scripts/other-servers.sh redis-8 && PATH=$PWD/.bin/servers/redis-8:$PATH go test ./redisstore
# The servers and their libraries come from other Debian releases, so the script runs only on
# Debian. No release has Redis 7.4, which is built from source. Existing servers are skipped.
set -eu

redis74=7.4.1

mkdir -p .bin/servers
servers=$(readlink -f .bin/servers) # programs use this path to find their libraries
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

unknown() { echo "other-servers: unknown server '$1'" >&2; exit 1; }

# unpack RELEASE PACKAGE... downloads and extracts packages. apt is given an empty list of installed
# packages, so it also downloads all dependencies.
unpack() {
	release=$1
	shift
	mirror=$(grep -rhoE 'https?://[^ ]+/debian/?( |$)' /etc/apt/sources.list /etc/apt/sources.list.d 2>/dev/null | head -n 1)
	if [ -z "$mirror" ]; then
		echo "other-servers: found no Debian mirror in the apt sources" >&2
		exit 1
	fi
	mkdir -p "$work/lists/partial" "$work/cache/archives/partial"
	: >"$work/status"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror% } $release main" >"$work/sources.list"
	cat >"$work/apt.conf" <<-END
		Dir::Etc::sourcelist "$work/sources.list";
		Dir::Etc::sourceparts "-";
		Dir::State::lists "$work/lists";
		Dir::State::status "$work/status";
		Dir::Cache "$work/cache";
		APT::Sandbox::User "root";
		Debug::NoLocking "true";
	END
	APT_CONFIG=$work/apt.conf apt-get -qq update
	APT_CONFIG=$work/apt.conf apt-get -qq -y --no-install-recommends --download-only install patchelf "$@"
	for package in "$work"/cache/archives/*.deb; do
		dpkg -x "$package" "$files"
	done
	loader=$(find "$files" -name 'ld-linux*.so.?' | head -n 1)
	libraries=$(find "$files" \( -name libc.so.6 -o -name libstdc++.so.6 \) -exec dirname {} \; | sort -u | paste -s -d :)
}

# link PROGRAM [NAME] patches the program to use the libraries that were unpacked with it.
link() {
	program=$(readlink -f "$files/$1")
	"$loader" --library-path "$libraries" "$files/usr/bin/patchelf" --set-interpreter "$loader" --force-rpath --set-rpath "$libraries" "$program"
	ln -s "$program" "$work/links/${2:-$(basename "$1")}"
}

postgres() {
	unpack "$1" "postgresql-$2"
	for program in initdb postgres pg_isready pg_basebackup pg_ctl; do
		link "usr/lib/postgresql/$2/bin/$program"
	done
}

valkey() {
	unpack "$1" valkey-server
	link usr/bin/valkey-server redis-server # the name that the tests look for
}

# mysql RELEASE PACKAGE also works for MariaDB, whose packages still provide the old program names.
mysql() {
	unpack "$1" "$2"
	link usr/sbin/mysqld
}

for name in "$@"; do
	case $name in '' | .* | */*) unknown "$name" ;; esac # the name becomes part of a path that is removed
	[ ! -d "$servers/$name" ] || continue
	echo "other-servers: downloading $name (first run only)"
	files=$servers/files/$name
	rm -rf "$files" "${work:?}"/*
	mkdir -p "$files" "$work/links"
	case $name in
	redis-7.4)
		git -c advice.detachedHead=false clone -q --depth 1 --branch "$redis74" https://github.com/redis/redis "$files"
		make -s -C "$files/src" BUILD_TLS=yes MALLOC=libc redis-server >"$work/log" 2>&1 || { tail -n 20 "$work/log" >&2; exit 1; }
		ln -s "$files/src/redis-server" "$work/links/"
		;;
	redis-7.0)
		unpack bookworm redis-server
		link usr/bin/redis-server
		;;
	redis-8)
		unpack trixie redis-server
		link usr/bin/redis-server
		;;
	valkey-8) valkey trixie ;;
	valkey-9) valkey forky ;;
	postgres-13) postgres bullseye 13 ;;
	postgres-18) postgres forky 18 ;;
	mariadb-11) mysql trixie mariadb-server-core ;;
	mysql-9) mysql sid mysql-server-core ;;
	etcd-3.4)
		unpack bookworm etcd-server
		link usr/bin/etcd
		;;
	etcd-3.5)
		unpack trixie etcd-server etcd-client
		link usr/bin/etcd
		link usr/bin/etcdutl
		;;
	etcd-3.7)
		sh scripts/servers.sh etcd
		ln -s "$PWD/.bin/etcd" "$PWD/.bin/etcdutl" "$work/links/"
		;;
	*) unknown "$name" ;;
	esac
	mv "$work/links" "$servers/$name"
done
