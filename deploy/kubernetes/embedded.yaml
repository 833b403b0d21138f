# A Go program that embeds the library, and answers the probes by package leaderhttp:
#
#   handler := leaderhttp.New()
#   election, err := leaderelection.New(store, config, leaderelection.WithObserver(handler))
#   ...
#   http.Handle("/", handler) // a service that also answers requests keeps its own /readyz
#   http.Handle("/metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{})) // docs/metrics.md
#   go http.ListenAndServe(":8080", nil)
#   err = election.Lead(ctx, work) // ctx ends with SIGTERM
#
# Redis' URL is in a Secret, as in sidecar.yaml. The program reads it as in docs/redis.md, "The client".
apiVersion: apps/v1
kind: Deployment
metadata:
  name: scheduler
  labels: {app.kubernetes.io/name: scheduler}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: scheduler}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: scheduler}
    spec:
      automountServiceAccountToken: false
      # Longer than leaderelection.WithDrainTimeout, 30 s by default, which is what the work may take to end.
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
            matchLabels: {app.kubernetes.io/name: scheduler}
      containers:
        - name: scheduler
          image: registry.example.com/scheduler:1.0.0
          env:
            - name: POD_NAME # for Config.InstanceID, so that people find the leader's pod
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: REDIS_URL
              valueFrom: {secretKeyRef: {name: redis, key: url}}
          ports:
            - {name: probes, containerPort: 8080}
          startupProbe:
            httpGet: {path: /livez, port: probes}
            periodSeconds: 1
            failureThreshold: 30
          livenessProbe:
            httpGet: {path: /livez, port: probes}
          # Not /leader: a follower that is not ready would have a rollout wait for ever.
          readinessProbe:
            httpGet: {path: /readyz, port: probes}
            periodSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 256Mi} # and none for CPU: a leader that is throttled for too long loses its lease
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: scheduler
spec:
  minAvailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: scheduler}
