# A job that is due in several clusters, and runs in one of them: apply this in each. In a single cluster, a
# CronJob without leader will do.
#
# The image is that of the job, with leader in it:
#   COPY --from=leader /leader /usr/local/bin/leader
#
# All clusters use one Redis. Its URL, with its password, is in a Secret:
#   kubectl create secret generic redis --from-literal=url='rediss://user:password@redis.example.com:6379'
apiVersion: batch/v1
kind: CronJob
metadata:
  name: invoices
  labels: {app.kubernetes.io/name: invoices}
spec:
  schedule: "0 2 * * *"
  timeZone: Etc/UTC # the same in all clusters, and that of the container: for another one, set TZ there
  concurrencyPolicy: Forbid
  # Within the day: a run that begins after midnight would count for the next one.
  startingDeadlineSeconds: 3600
  jobTemplate:
    spec:
      # The Job fails in the cluster that has run it, if the job has failed. A second pod would hear that it
      # was done, and succeed. But a pod that had to leave its node is replaced.
      backoffLimit: 0
      podFailurePolicy:
        rules:
          - action: Ignore
            onPodConditions: [{type: DisruptionTarget}]
      template:
        metadata:
          labels: {app.kubernetes.io/name: invoices}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          terminationGracePeriodSeconds: 45 # longer than --grace, which is 10 s
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: invoices
              image: registry.example.com/invoices:1.0.0
              command: [/usr/local/bin/leader, once, --key, invoices, --per, day, --, /usr/local/bin/send-invoices]
              env:
                - name: REDIS_URL
                  valueFrom: {secretKeyRef: {name: redis, key: url}}
              resources:
                requests: {cpu: 100m, memory: 128Mi}
                limits: {memory: 256Mi} # and none for CPU: a leader that is throttled for too long loses its lease
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
