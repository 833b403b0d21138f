#!/bin/bash
# Usage: node.sh NUMBER
#
# The init process of one node, started by init.sh in the node's own namespaces. A node sees only
# its own processes and can write only to its own directory.
set -euo pipefail
[ $$ = 1 ] || { echo "node.sh must be started by init.sh" >&2; exit 1; }
. "$(dirname "$0")/lib.sh"
number=$1
name=${nodes[$number]}
dir=$CLUSTER_DIR/$name
kubeconfig=$CLUSTER_KUBECONFIG

# start COMMAND... runs a daemon. Nothing restarts it, so report on the tests' output if it exits.
start() {
	{
		"$@" >"$dir/$1.log" 2>&1 && status=0 || status=$?
		echo "$name: $1 exited with status $status: $(tail -n 3 "$dir/$1.log")" >&2
	} &
}

configure_network() {
	local other
	hostname "$name"
	ip link set lo up
	ip link set eth0 up
	ip address add "10.77.0.$number/24" dev eth0
	ip route add default via "$bridge_address"
	for other in "${!nodes[@]}"; do
		[ "$other" = "$number" ] || ip route add "10.78.$other.0/24" via "10.77.0.$other"
	done
	echo 1 >/proc/sys/net/ipv4/ip_forward
}

isolate_file_system() {
	local controller setting
	umount --lazy /sys
	mount -t sysfs -o ro sys /sys
	mount -t tmpfs cgroup /sys/fs/cgroup
	for controller in $(cgroups | cut -d: -f2); do
		mkdir "/sys/fs/cgroup/$controller"
		mount -t cgroup -o "$controller" cgroup "/sys/fs/cgroup/$controller"
	done
	mkdir "$dir"/{lib,log,cni}
	mount --bind "$dir" "$dir"
	mount --bind "$dir/lib" /var/lib
	mount --bind "$dir/log" /var/log
	mount -t tmpfs run /run
	mount --bind /dev/null /dev/kmsg

	# The kubelet requires sysctls that apply to the whole machine. To leave the host unchanged,
	# cover them with files that hold the required values, and make all but the network's read-only.
	mount --bind /proc/sys /proc/sys
	mount --bind /proc/sys/net /proc/sys/net
	mount -o remount,bind,ro /proc/sys
	for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
		kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
		echo "${setting#*=}" >"/run/${setting##*/}"
		mount --bind "/run/${setting##*/}" "/proc/sys/${setting%=*}"
	done
	mount -o remount,bind,ro /
	mount --make-rshared /
	export TMPDIR=/run XDG_RUNTIME_DIR=/run HOME=$dir
	cd "$dir"
}

start_control_plane() {
	start etcd --data-dir etcd --unsafe-no-fsync --log-level warn
	start kube-apiserver --etcd-servers http://127.0.0.1:2379 \
		--bind-address "$api_address" --advertise-address "$api_address" \
		--tls-cert-file ../cert --tls-private-key-file ../key \
		--token-auth-file ../tokens --authorization-mode RBAC \
		--service-account-issuer https://kubernetes.default.svc \
		--service-account-key-file ../key --service-account-signing-key-file ../key \
		--service-cluster-ip-range 10.96.0.0/24 --kubelet-preferred-address-types InternalIP
	await_api_server
	start kube-controller-manager --kubeconfig "$kubeconfig" --leader-elect=false --secure-port 0 \
		--root-ca-file ../cert --service-account-private-key-file ../key \
		--flex-volume-plugin-dir /var/lib/flex
	start kube-scheduler --kubeconfig "$kubeconfig" --leader-elect=false --secure-port 0
}

await_api_server() { await 300 kubectl --kubeconfig "$kubeconfig" get --raw /readyz; }

start_containerd() {
	cat >cni/pods.conflist <<-END
		{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp", "ipam":
		  {"type": "host-local", "subnet": "10.78.$number.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
	END
	cat >containerd.toml <<-END
		version = 2
		disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "registry.example.com/pause:1.0.0"
		restrict_oom_score_adj = true
		disable_apparmor = true
		cni = {bin_dir = "/usr/lib/cni", conf_dir = "$dir/cni"}
	END
	start containerd --config containerd.toml
	await 120 ctr --namespace k8s.io images import "$CLUSTER_IMAGES/pause.tar"
}

start_kubelet() {
	cat >kubelet.yaml <<-END
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
		authorization: {mode: AlwaysAllow}
		protectKernelDefaults: true
		oomScoreAdj: 0
		maxOpenFiles: $(ulimit -Hn)
		failSwapOn: false
		resolvConf: ""
		volumePluginDir: /var/lib/flex
		evictionHard: {memory.available: "0%"}
		imageGCHighThresholdPercent: 100
	END
	start kubelet --config kubelet.yaml --kubeconfig "$kubeconfig" --node-ip "10.77.0.$number"
	# The zeros keep kube-proxy from changing the host's conntrack settings.
	start kube-proxy --kubeconfig "$kubeconfig" --oom-score-adj 0 --conntrack-max-per-core 0 \
		--conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
}

configure_network
isolate_file_system
start_containerd
if [ "$name" = control-plane ]; then start_control_plane; else await_api_server; fi
start_kubelet
wait
