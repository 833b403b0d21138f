# Gives the heartbeats of an election on a Lease (lease.yaml) the same API priority as Kubernetes'
# own elections. Without it, heartbeats queue with all other requests while the API server is busy,
# and the leader may lose its lease.
#
# A FlowSchema is cluster-scoped, so a cluster admin must apply it. Set the namespace and the
# service account to those of your pods.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: scheduler-lease
spec:
  matchingPrecedence: 150 # matched before the built-in schemas for all service accounts
  priorityLevelConfiguration: {name: leader-election}
  distinguisherMethod: {type: ByUser}
  rules:
    - subjects: [{kind: ServiceAccount, serviceAccount: {name: scheduler, namespace: default}}]
      resourceRules:
        - {apiGroups: [coordination.k8s.io], resources: [leases], namespaces: [default], verbs: [get, update]}
