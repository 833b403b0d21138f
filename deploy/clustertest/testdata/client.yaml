# Sends a steady stream of requests to the Service of follow-leader.yaml.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: client
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: client}
  template:
    metadata:
      labels: {app: client}
    spec:
      # The drills disrupt only worker nodes.
      nodeSelector: {node-role.kubernetes.io/control-plane: ""}
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: client
          image: registry.example.com/client:1.0.0
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
