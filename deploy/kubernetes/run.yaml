# A command in any language that runs only in the leader's pod. "leader run" is the container's
# entrypoint: it starts the command when the pod is elected, and stops it before another pod starts
# its own. See docs/guides/run.md.
#
# The probes go to leader, not to the command. Followers do not run the command, so they would fail
# its probes, and a rollout would never finish. To fail over when the command hangs, pass its health
# check to leader instead: --check http://127.0.0.1:8080/healthz (docs/guides/hangs.md).
#
# Add leader to the command's own image:
#   COPY --from=leader /leader /usr/local/bin/leader
#
# The Redis URL, including the password, comes from a Secret:
#   kubectl create secret generic redis --from-literal=url='rediss://user:password@redis.example.com:6379'
apiVersion: apps/v1
kind: Deployment
metadata:
  name: consumer
  labels: {app.kubernetes.io/name: consumer}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: consumer}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: consumer}
    spec:
      automountServiceAccountToken: false
      # Longer than the time that the command has to stop: --grace, 10 s by default.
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
            matchLabels: {app.kubernetes.io/name: consumer}
      containers:
        - name: consumer
          image: registry.example.com/consumer:1.0.0
          # With --restart, the pod stays a candidate when the command exits.
          command: [/usr/local/bin/leader, run, --restart, --id, $(POD_NAME), --listen, ":4040", --]
          args: [/usr/local/bin/consumer]
          env:
            - {name: LEADER_KEY, value: consumer} # the election, also for "leader status"
            - name: POD_NAME # for --id, so that operators can find the leader's pod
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
          # Do not probe /leader: followers would never be ready, and a rollout would wait forever.
          readinessProbe:
            httpGet: {path: /readyz, port: leader}
            periodSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            # No CPU limit: a leader that is throttled for too long loses its lease.
            limits: {memory: 256Mi} # includes 64 MB for leader
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: consumer
spec:
  minAvailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: consumer}
---
# Outside the pod, only Prometheus may reach leader's port. Replace "monitoring" with the namespace
# of your Prometheus, and add a rule for each port that your command serves. The kubelet's probes are
# always allowed.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: consumer
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: consumer}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: leader}]
      from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
