#!/bin/bash
# Usage: kind.sh KIND [TEST-FLAG...]
#
# Implements "make test-kind": runs the cluster tests on a temporary kind cluster, and deletes the
# cluster afterward. KIND is the path of the kind binary.
set -euo pipefail
here=$(dirname "$0")
kind=$1
name=clustertest-$$
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export CLUSTER_KUBECONFIG=$work/kubeconfig CLUSTER_NODE_EXEC='docker exec -i'

"$here/requirements.sh" # before the cluster is created, which takes minutes

trap '"$kind" delete cluster --name "$name" --kubeconfig "$CLUSTER_KUBECONFIG" || true; rm -rf "$work"' EXIT
"$kind" create cluster --name "$name" --kubeconfig "$CLUSTER_KUBECONFIG" --config - <<END
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes: [{role: control-plane}, {role: worker}, {role: worker}]
END
kubectl --kubeconfig "$CLUSTER_KUBECONFIG" wait nodes --all --for=condition=Ready --timeout=5m
"$here/run.sh" "${@:2}"
