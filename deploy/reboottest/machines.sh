# Provides the machines vm1 and vm2, and a Redis that both can reach. run.sh sources this file in new
# network, mount and PID namespaces.

store_address=192.0.2.100
timeout_seconds=${TIMEOUT:-120}

# fail MESSAGE ends the case.
fail() {
	echo "$*" >&2
	exit 1
}

# await COMMAND... repeats the command until it succeeds.
await() {
	local deadline=$((SECONDS + timeout_seconds))
	until "$@" >/dev/null 2>&1; do
		((SECONDS < deadline)) || fail "timed out waiting for: $*"
		sleep 0.5
	done
}

# init_of MACHINE prints the process ID of the machine's systemd.
init_of() { pgrep --exact --parent "$(cat "$1/nspawn.pid")" systemd; }

# on MACHINE SCRIPT runs the script as the machine's root user.
on() {
	local init
	init=$(init_of "$1") || return
	timeout --foreground $timeout_seconds nsenter --all --target "$init" \
		env -i HOME=/root PATH=/usr/sbin:/usr/bin SYSTEMD_PAGER= bash -ec "$2"
}

on_both() {
	on vm1 "$1"
	on vm2 "$1"
}

# create MACHINE prepares the machine's disk.
create() {
	mkdir -p "$1"/{upper,work,root}
	mount -t overlay overlay -o "lowerdir=../image,upperdir=$1/upper,workdir=$1/work" "$1/root"
	local etc=$1/root/etc
	echo "$1" >"$etc/hostname"
	systemd-id128 new >"$etc/machine-id"
	printf '%s\n' '127.0.0.1 localhost' "$store_address redis.internal" >"$etc/hosts"
	: >"$etc/resolv.conf"
	printf '%s\n' '[Match]' Name=host0 '[Network]' "Address=192.0.2.${1#vm}/24" LinkLocalAddressing=no \
		>"$etc/systemd/network/10-host0.network"
	systemctl --root="$PWD/$1/root" --quiet enable systemd-networkd
	systemctl --root="$PWD/$1/root" --quiet mask apt-daily.timer apt-daily-upgrade.timer getty.target
}

# power_on MACHINE starts the machine, which runs until it is shut down or rebooted.
power_on() {
	local group
	group=$(mktemp -d "$cgroup/$1.XXXXXX")
	chmod 755 "$group"
	ip link delete "vb-$1" 2>/dev/null || true # the kernel removes the last boot's device late
	(
		echo 0 >"$group/cgroup.procs"
		# Current versions of systemd need cgroup v2, which some hosts mount elsewhere.
		export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1
		exec unshare --mount sh -ec 'mount --bind "$cgroups" /sys/fs/cgroup; exec "$@"' sh \
			systemd-nspawn --boot --directory="$1/root" --machine="$1" --register=no --keep-unit \
			--link-journal=no --resolv-conf=off --timezone=off --console=read-only \
			--network-bridge=lan --bind="$PWD/shared:/mnt"
	) >>"$1/console" 2>&1 &
	echo $! >"$1/nspawn.pid"
}

has_booted() { on "$1" 'systemctl is-active multi-user.target'; }
is_off() { [ ! -d "/proc/$(cat "$1/nspawn.pid")" ]; }

# reboot_machine MACHINE returns once the machine has booted again.
reboot_machine() {
	on "$1" 'systemctl start --no-block --job-mode=replace-irreversibly reboot.target'
	await is_off "$1"
	power_on "$1"
	await has_booted "$1"
}

start_store() {
	redis-server --bind $store_address --protected-mode no --appendonly yes >>redis.log &
	store_pid=$!
}

stop_store() {
	kill $store_pid
	wait $store_pid
}

print_logs() {
	uniq -c shared/events
	for machine in vm1 vm2; do
		on $machine 'journalctl --quiet --lines=20 --identifier=leader' || tail $machine/console
	done
}

# set_up boots both machines, and installs the package. The machines see ./shared as /mnt.
set_up() {
	umask 022
	mount -t tmpfs tmpfs /run # hides the host's systemd
	mount -t tmpfs tmpfs "$work/case"
	cd "$work/case"
	install -D -m 644 "$package" shared/leader.deb
	install -m 644 "$SOURCE"/deploy/systemd/invoices* shared
	install "$here/job.sh" shared/job
	# Unlike a file, a pipe can be written from the units' sandbox.
	mkfifo -m 666 shared/witness
	cat <>shared/witness >shared/events &
	trap '[ $? = 0 ] || print_logs' EXIT
	trap 'exit 130' INT TERM

	ip link set lo up
	ip link add lan address 02:00:00:00:00:01 up type bridge # by default, the address follows the ports
	ip address add $store_address/24 dev lan
	start_store
	for machine in vm1 vm2; do
		create $machine
		power_on $machine
	done
	await has_booted vm1
	await has_booted vm2
	on_both 'dpkg --install /mnt/leader.deb >/dev/null
		echo "store: redis://redis.internal:6379" >/etc/leader/config.yaml'
}
