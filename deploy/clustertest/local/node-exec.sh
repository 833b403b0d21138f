#!/bin/sh
# Usage: node-exec.sh NODE COMMAND...
#
# Runs a command on a node of the local cluster, as "docker exec -i" does on a node of kind.
set -eu
pid=$(cat "$CLUSTER_DIR/$1/pid")
shift
exec nsenter --target "$pid" --net --mount --pid --uts --ipc "$@"
