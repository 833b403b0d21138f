#!/bin/bash
# Lists everything that this machine lacks for "make test-cluster", and fails if there is anything.
set -euo pipefail
missing=()

# need FIX PROGRAM... records the programs that are not installed, and how to install them.
need() {
	local program absent=()
	for program in "${@:2}"; do
		command -v "$program" >/dev/null || absent+=("$program")
	done
	[ ${#absent[@]} = 0 ] || missing+=("${absent[*]}: $1")
}
apt="apt-get install --no-install-recommends"
conda="micromamba create -y -p .bin/kubernetes -c conda-forge"
conda+=" kubernetes-server=1.34 kubernetes-node=1.34 kubernetes-client=1.34 etcd"

[ "$(uname)" = Linux ] || missing+=("Linux: the images are assembled from this machine's programs")
need "$apt busybox-static redis-server" busybox redis-server

if [ -n "${CLUSTER_KUBECONFIG:-}" ]; then
	need "install the version that matches your cluster" kubectl
	[ -n "${CLUSTER_NODE_EXEC:-}" ] ||
		missing+=('CLUSTER_NODE_EXEC: set it to a command that enters a node, such as "docker exec -i"')
else
	need "$conda" etcd kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl
	need "$apt containerd runc containernetworking-plugins" containerd ctr runc /usr/lib/cni/ptp
	need "$apt iptables iproute2 procps openssl util-linux" \
		iptables ip pgrep openssl unshare nsenter setpriv flock
	if [ "$(id -u)" != 0 ]; then
		missing+=("root: the local cluster creates namespaces and cgroups")
	elif ! unshare --net --mount --pid --fork true 2>/dev/null; then
		missing+=("permission to create namespaces: a container must be privileged")
	fi
	[ -w /sys/fs/cgroup/memory ] ||
		missing+=("write access to cgroup v1: the local cluster does not support cgroup v2")
fi

[ ${#missing[@]} != 0 ] || exit 0
{
	echo "make test-cluster cannot run on this machine. It needs:"
	printf '  - %s\n' "${missing[@]}"
	[ -n "${CLUSTER_KUBECONFIG:-}" ] ||
		echo "To use another cluster, such as kind, see deploy/clustertest/README.md."
} >&2
exit 1
