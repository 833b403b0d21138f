#!/bin/bash
# Usage: job.sh NAME
#
# The work of all cases. It reports its start, and runs until the file /mnt/status gives it an exit
# status. The start of NAME selects how it reacts to a shutdown.
report() { echo "$HOSTNAME $1 $name" >/mnt/witness; }

name=$1
case $name in
handler-0*) trap 'exit 0' TERM ;;
handler-1*) trap 'exit 1' TERM ;;
consumer) trap 'sleep 2; report stopped; exit' TERM ;;
esac
report started
exec 3<> <(:) # unlike sleep, a read from this pipe does not delay the handlers
while ((SECONDS < 900)); do
	[ ! -s /mnt/status ] || exit "$(cat /mnt/status)"
	case $name in
	needs-redis*) : </dev/tcp/127.0.0.1/6379 || exit 1 ;;
	needs-early*) [ -d /run/early ] || exit 1 ;;
	needs-late*) [ -d /run/late ] || exit 1 ;;
	esac
	read -r -t 0.2 -u 3
done
