#!/bin/sh
# Builds test servers into .bin/: sh scripts/servers.sh etcd kube-apiserver
# etcd takes a few minutes, and kube-apiserver takes half an hour on a busy machine. Servers that
# are already built are skipped.
#
# Each server is built in a temporary module. Kubernetes is not meant to be imported: its go.mod
# points to staging directories that are not published with the module.
set -eu

etcd=v3.7.3
kubernetes=1.37.2

bin=$PWD/.bin
mkdir -p "$bin"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

for server in "$@"; do
	[ ! -x "$bin/$server" ] || continue
	echo "servers: building $server (first run only)"
	case $server in
	etcd)
		printf 'module servers\n' >go.mod
		go get "go.etcd.io/etcd/server/v3@$etcd" "go.etcd.io/etcd/etcdutl/v3@$etcd"
		go build -o "$bin/etcdutl" go.etcd.io/etcd/etcdutl/v3
		go build -o "$bin/etcd" go.etcd.io/etcd/server/v3
		;;
	kube-apiserver)
		itself=$(go mod download -json "k8s.io/kubernetes@v$kubernetes" | sed -n 's/.*"GoMod": "\(.*\)".*/\1/p')
		printf 'module servers\n' >go.mod
		sed -n "s|.*\(k8s.io/[a-z-]*\) => ./staging/.*|replace \1 => \1 v0.${kubernetes#1.}|p" "$itself" >>go.mod
		go get "k8s.io/kubernetes/cmd/kube-apiserver@v$kubernetes"
		CGO_ENABLED=0 go build -ldflags '-s -w' -o "$bin/kube-apiserver" k8s.io/kubernetes/cmd/kube-apiserver
		;;
	*)
		echo "servers: unknown server '$server': use etcd or kube-apiserver" >&2
		exit 1
		;;
	esac
done
