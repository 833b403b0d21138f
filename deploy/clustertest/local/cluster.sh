#!/bin/bash
# Usage: cluster.sh DIRECTORY COMMAND...
#
# Starts a three-node Kubernetes cluster, runs COMMAND inside the cluster's network, and removes the
# cluster. COMMAND gets $CLUSTER_KUBECONFIG and $CLUSTER_NODE_EXEC. $CLUSTER_IMAGES must name the
# output of images.sh.
#
# The cluster has its own network, mount and PID namespaces, and no route out. When its init process
# exits, the kernel removes its processes, mounts and interfaces, which leaves only the cgroups and
# DIRECTORY for this script to remove.
set -euo pipefail
here=$(realpath "$(dirname "$0")")
. "$here/lib.sh"
CLUSTER_DIR=$(realpath -m "$1")
export CLUSTER_DIR

remove_cgroup() { [ ! -d "$1" ] || find "$1" -depth -type d -delete; }

remove_cluster() {
	local group
	[ -e "$CLUSTER_DIR/cgroups" ] || return 0
	# A cgroup cannot be removed until its processes have exited.
	while read -r group; do await 120 remove_cgroup "$group"; done <"$CLUSTER_DIR/cgroups"
	rm -rf --one-file-system "$CLUSTER_DIR"
}

stop() {
	trap '' INT TERM HUP
	local running
	running=$(jobs -pr)
	if [ -n "$running" ]; then
		{ kill -KILL "$running"; wait "$running"; } 2>/dev/null || true
	fi
	remove_cluster
}

exec 9>"$CLUSTER_DIR.lock"
flock --nonblock 9 || { echo "another cluster is running in $CLUSTER_DIR" >&2; exit 1; }
remove_cluster # left over if an earlier run was killed with SIGKILL
mkdir "$CLUSTER_DIR"
touch "$CLUSTER_DIR/cgroups"
trap stop EXIT
trap 'exit 130' INT TERM HUP

# --pdeathsig and --kill-child stop the cluster even if this script is killed.
(
	enter_cgroup "leader-cluster-$$"
	exec env -i PATH="$PATH" HOME="$CLUSTER_DIR" CLUSTER_DIR="$CLUSTER_DIR" CLUSTER_IMAGES="$CLUSTER_IMAGES" \
		setpriv --pdeathsig KILL unshare --net --mount --pid --uts --ipc --fork --kill-child --mount-proc \
		"$here/init.sh" "${@:2}"
) 9>&- &
wait $!
