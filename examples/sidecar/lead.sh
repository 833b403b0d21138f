#!/bin/sh
# Does work only while this instance is the leader.
# Run the sidecar next to it: leader serve --attended --key NAME
#
# The script does not send its PID, because a shell's children keep running if the shell is killed.

step() { # does one short step of the work; $1 is the term, a fencing token
	echo "working in term $1"
	echo "done in term $1"
}

may_work() { # whole seconds are safe because the deadlines are rounded down
	read -r up _ </proc/uptime
	[ "$(date +%s)" -lt "${1%.*}" ] && [ "${up%.*}" -lt "${2%.*}" ]
}

while sleep 1; do
	curl --silent --show-error --no-buffer --noproxy '*' "http://${SIDECAR:-127.0.0.1:4040}/lead" |
		while read -r word term unix uptime; do
			case $word in
			follow) ;;
			lead) if may_work "$unix" "$uptime"; then step "$term" </dev/null; fi ;;
			stop) break ;; # disconnects from the sidecar
			*) echo "leader says: $word $term $unix $uptime" >&2 ;;
			esac
		done
done
