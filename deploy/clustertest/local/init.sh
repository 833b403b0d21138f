#!/bin/bash
# The init process of the cluster's namespaces, started by cluster.sh. It creates the credentials,
# the network and the nodes, and then runs its arguments as a command.
set -euo pipefail
[ $$ = 1 ] || { echo "init.sh must be started by cluster.sh" >&2; exit 1; }
here=$(realpath "$(dirname "$0")")
. "$here/lib.sh"
export CLUSTER_KUBECONFIG=$CLUSTER_DIR/kubeconfig CLUSTER_NODE_EXEC=node-exec.sh PATH=$here:$PATH

create_credentials() {
	local token
	token=$(openssl rand -hex 16)
	openssl req -x509 -newkey rsa:2048 -nodes -keyout "$CLUSTER_DIR/key" -out "$CLUSTER_DIR/cert" \
		-subj /CN=kubernetes -addext "subjectAltName=IP:$api_address,IP:10.96.0.1" 2>/dev/null
	echo "$token,admin,admin,system:masters" >"$CLUSTER_DIR/tokens"
	cat >"$CLUSTER_KUBECONFIG" <<-END
		apiVersion: v1
		kind: Config
		current-context: local
		contexts: [{name: local, context: {cluster: local, user: admin}}]
		users: [{name: admin, user: {token: "$token"}}]
		clusters: [{name: local, cluster: {server: "https://$api_address:6443", certificate-authority: cert}}]
	END
}

start_node() {
	local number=$1 name=${nodes[$1]}
	mkdir "$CLUSTER_DIR/$name"
	ip netns add "$name"
	ip link add "$name" up master cluster type veth peer name eth0 netns "$name"
	(
		enter_cgroup "$name"
		exec nsenter --net="/run/netns/$name" unshare --mount --pid --uts --ipc --cgroup --fork --mount-proc \
			setsid "$here/node.sh" "$number"
	) &
	await 60 grep -x unshare "/proc/$!/comm"
	await 60 pgrep -P $!
	pgrep -P $! >"$CLUSTER_DIR/$name/pid"
}

admin() { kubectl --kubeconfig "$CLUSTER_KUBECONFIG" "$@"; }

# The logs are removed with the cluster, so show them if it fails to start.
trap 'tail -n 5 "$CLUSTER_DIR"/*/*.log >&2' EXIT
chmod 700 "$CLUSTER_DIR"
create_credentials
mount -t tmpfs run /run
ip link set lo up
ip link add cluster up type bridge
ip address add "$bridge_address/24" dev cluster
for number in "${!nodes[@]}"; do start_node "$number"; done

await 300 admin get serviceaccount default
for name in "${nodes[@]}"; do await 300 admin wait --for=condition=Ready "node/$name"; done
admin label node control-plane node-role.kubernetes.io/control-plane= >/dev/null
admin taint node control-plane node-role.kubernetes.io/control-plane:NoSchedule >/dev/null
trap - EXIT
echo "the local cluster started in $SECONDS s"

"$@"
