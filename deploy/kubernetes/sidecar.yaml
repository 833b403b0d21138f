# An application in any language that leads only while it lives. It holds a request open, and is told
# there whether it leads:
#
#   GET http://127.0.0.1:4040/lead?pid=N
#
# examples/sidecar has clients in five languages; docs/sidecar.md explains them. Where the
# application is a command that can be started and stopped, have its container run
# "leader run -- COMMAND" instead: that stops it, too.
#
# Redis' URL, with its password, is in a Secret:
#   kubectl create secret generic redis --from-literal=url='rediss://user:password@redis.example.com:6379'
apiVersion: apps/v1
kind: Deployment
metadata:
  name: reports
  labels: {app.kubernetes.io/name: reports}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: reports}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: reports}
    spec:
      automountServiceAccountToken: false
      # Has leader see that the application is dead, and release the lease at once. But then the application can
      # read leader's environment, with the password of Redis. Without this line, leader waits for --grace.
      shareProcessNamespace: true
      # Shared by all: the application is told first and has until then. Killed at the end of it, they leave the
      # lease to expire.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: reports}
      initContainers:
        # restartPolicy Always makes it a sidecar (Kubernetes 1.29): it starts before the application, and ends
        # after it. So it still renews the lease while the application finishes, and needs no preStop.
        - name: leader
          image: registry.example.com/leader:1.0.0
          restartPolicy: Always
          # Probes come from the node, so that loopback is not enough. The NetworkPolicy below keeps others out.
          # --grace must be longer than the application's longest step.
          args: [serve, --attended, --key, reports, --id, $(POD_NAME), --listen, ":4040", --grace, 5s]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: REDIS_URL
              valueFrom: {secretKeyRef: {name: redis, key: url}}
          ports:
            - {name: leader, containerPort: 4040}
          startupProbe:
            httpGet: {path: /livez, port: leader}
            periodSeconds: 1
            failureThreshold: 30
          livenessProbe:
            httpGet: {path: /livez, port: leader}
          # Ready is who takes part, not who leads. A follower that is not ready would have a rollout wait for
          # the old leader to go, which waits for the follower to be ready.
          readinessProbe:
            httpGet: {path: /readyz, port: leader}
            periodSeconds: 5
          resources:
            requests: {cpu: 20m, memory: 32Mi}
            limits: {memory: 64Mi} # and none for CPU: a leader that is throttled for too long loses its lease
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      containers:
        - name: reports
          image: registry.example.com/reports:1.0.0
          ports:
            - {name: http, containerPort: 8080}
          livenessProbe:
            httpGet: {path: /healthz, port: http}
          readinessProbe:
            httpGet: {path: /healthz, port: http}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 256Mi}
          securityContext: *confined
---
# A drain of nodes leaves one, who leads then or soon.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: reports
spec:
  minAvailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: reports}
---
# Who leads is nobody's business outside of the pod, but Prometheus's: put its namespace in the place of
# "monitoring". (The node's own probes are let through.)
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: reports
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: reports}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: http}]
    - ports: [{port: 4040}] # by number: older Calico doesn't know the names of a sidecar's ports
      from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
