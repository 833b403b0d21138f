# The Lease and the permissions for a program that keeps its election in a Lease (package
# kubernetesstore) and therefore needs no Redis. Use the Deployment in embedded.yaml with these edits:
#
#   - Remove REDIS_URL.
#   - Add the two HTTP2_... variables from docs/kubernetes-leases.md.
#   - In the pod spec, replace "automountServiceAccountToken: false" with:
#       serviceAccountName: scheduler
#       automountServiceAccountToken: true
#
# To use the leader command instead of your own program, as in sidecar.yaml, add the same two lines
# to the pod spec and replace REDIS_URL with LEADER_STORE=kubernetes://. Then set the Lease's name
# and the Role's resourceNames below to the value of --key.
#
# Argo CD excludes Leases, so create this one with kubectl apply.
#
# The Lease is created in advance because RBAC cannot restrict "create" to one name. Applying this
# manifest again does not affect the current leader.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: scheduler # the election's name
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: scheduler
automountServiceAccountToken: false
---
# Grants access to this one Lease only.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: scheduler
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [scheduler]
    verbs: [get, update, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: scheduler
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: scheduler}
subjects:
  - {kind: ServiceAccount, name: scheduler}
