# A Go program that embeds the library and serves its probes with package leaderhttp:
#
#   config := leaderelection.NewConfig(os.Getenv("LEADER_KEY"))
#   config.InstanceID = os.Getenv("POD_NAME")
#   handler := leaderhttp.New()
#   election, err := leaderelection.New(store, config, leaderelection.WithObserver(handler))
#   ...
#   http.Handle("/", handler) // a service that also serves traffic keeps its own /readyz
#   http.Handle("/metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{})) // docs/operations/metrics.md
#   go http.ListenAndServe(":8080", nil)
#   err = election.Lead(ctx, work) // ctx is canceled on SIGTERM
#
# The Redis URL comes from a Secret, as in sidecar.yaml. The first example in docs/stores/redis.md
# shows how the program reads it.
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
      # Longer than the time that the work has to stop: WithDrainTimeout, 30 s by default.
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
            - {name: LEADER_KEY, value: scheduler} # the election, also for "leader status"
            - name: POD_NAME # for Config.InstanceID, so that operators can find the leader's pod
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
          # Do not probe /leader: followers would never be ready, and a rollout would wait forever.
          readinessProbe:
            httpGet: {path: /readyz, port: probes}
            periodSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            # No CPU limit: a leader that is throttled for too long loses its lease.
            limits: {memory: 256Mi}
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
