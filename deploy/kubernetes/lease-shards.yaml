# The permissions for package sharding on Leases. Apply this instead of lease.yaml, and edit the
# Deployment in embedded.yaml as the header of lease.yaml describes.
#
# Each shard has its own Lease, which the program creates, and RBAC cannot restrict "create" to
# certain names. This Role therefore covers every Lease in the namespace, including those of other
# programs' elections. If that is too much, give the program a namespace of its own.
#
# docs/stores/kubernetes.md states the load that shards put on the API server.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: scheduler
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: scheduler
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: scheduler
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: scheduler}
subjects:
  - {kind: ServiceAccount, name: scheduler}
