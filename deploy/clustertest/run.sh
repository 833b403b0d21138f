#!/bin/bash
# Implements "make test-cluster": builds the images and the tests, then runs the tests on the
# cluster in $CLUSTER_KUBECONFIG, or on a temporary local cluster if that variable is not set.
# Arguments are passed to the test binary, for example -test.run=Embedded.
set -euo pipefail
[ -z "${CLUSTER_KUBECONFIG:-}" ] || CLUSTER_KUBECONFIG=$(realpath "$CLUSTER_KUBECONFIG")
cd "$(dirname "$0")"
bin=$(realpath ../..)/.bin
export PATH=$bin/kubernetes/bin:$PATH:/usr/sbin:/sbin CLUSTER_IMAGES=$bin/cluster-images

if [[ -z ${CLUSTER_KUBECONFIG:-} && $bin == *' '* ]]; then
	echo "test-cluster: the local cluster needs a checkout whose path has no spaces" >&2
	exit 1
fi
./requirements.sh
./images.sh "$CLUSTER_IMAGES"
"${GO:-go}" test -c -vet=off -o "$bin/clustertest" .

tests=("$bin/clustertest" -test.v -test.timeout=30m -test.parallel=4 "$@")
[ -z "${CLUSTER_KUBECONFIG:-}" ] || exec "${tests[@]}"
exec local/cluster.sh "$bin/cluster" "${tests[@]}"
