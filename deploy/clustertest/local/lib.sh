# Shared by the scripts of the local cluster. $CLUSTER_DIR holds everything that the cluster writes.

# Node N has the address 10.77.0.N and the pod network 10.78.N.0/24.
nodes=([1]=control-plane [2]=worker-1 [3]=worker-2)
api_address=10.77.0.1
bridge_address=10.77.0.254

# await SECONDS COMMAND... repeats a command until it succeeds.
await() {
	local deadline=$((SECONDS + $1)) output
	until output=$("${@:2}" 2>&1); do
		if [ $SECONDS -ge $deadline ]; then
			echo "timed out after $1 s: ${*:2}: $output" >&2
			return 1
		fi
		sleep 0.5
	done
}

# cgroups prints this process's lines of /proc/self/cgroup for the controllers that a kubelet needs.
cgroups() {
	grep -E '^[0-9]+:(cpu|cpuacct|cpu,cpuacct|cpuset|memory|devices|freezer|blkio|pids):' /proc/self/cgroup
}

# enter_cgroup NAME moves this shell into new cgroups below its current ones, so that existing
# limits still apply. It records them first, for removal.
enter_cgroup() {
	local controller path group file
	while IFS=: read -r _ controller path; do
		group=/sys/fs/cgroup/$controller${path%/}/$1
		echo "$group" >>"$CLUSTER_DIR/cgroups"
		mkdir "$group"
		if [ "$controller" = cpuset ]; then
			for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" >"$group/$file"; done
		fi
		# By default the whole cgroup would get the CPU share of a single process.
		[ ! -e "$group/cpu.shares" ] || echo 8192 >"$group/cpu.shares"
		echo 0 >"$group/cgroup.procs"
	done <<<"$(cgroups)"
}
