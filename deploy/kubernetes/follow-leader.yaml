# A Service that routes requests only to the leader's pod.
#
# The leader writes its pod name into the Service's selector and its term into an annotation. The
# Service is a single object, so it never selects two pods, and the next leader overwrites whatever
# a crashed leader wrote. The write is fenced (docs/guides/fencing.md): it is conditional on a
# version of the Service that had no later term, so the API server rejects a former leader's late
# write. A label on the leader's pod would guarantee neither, because a crashed leader's pod keeps
# the label and a late write restores it.
#
# Limits: after a failover, requests reach the previous leader until the nodes have seen the update,
# and open connections stay there. The application must therefore check 127.0.0.1:4040/leader and
# reject leader-only requests while it is a follower. Tools that revert drift (Argo CD, Flux) must
# ignore the Service's .spec.selector and its leader-term annotation.
#
# The election is kept in a Lease, so a pod that has lost access to the Service, such as a
# force-deleted one, cannot keep leading. In return, there is no leader while the API server is down.
# Argo CD excludes Leases, so create this one with kubectl apply.
apiVersion: v1
kind: Service
metadata:
  name: orders-leader
  annotations: {leader-term: "0"}
spec:
  # The election decides which pod serves. Without this, a stopped kubelet would mark the healthy
  # leader as not ready and leave the Service without an endpoint.
  publishNotReadyAddresses: true
  selector: # matches no pod until a leader is elected
    app.kubernetes.io/name: orders
    statefulset.kubernetes.io/pod-name: nobody
  ports:
    - {name: http, port: 80, targetPort: http}
---
# The StatefulSet's headless Service. It selects all pods, for requests that any replica can serve.
apiVersion: v1
kind: Service
metadata:
  name: orders
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: orders}
  ports:
    - {name: http, port: 8080, targetPort: http}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: orders
automountServiceAccountToken: false
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: orders # the election's name
---
# Grants access to the orders-leader Service and the orders Lease only.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: orders-leader
rules:
  - apiGroups: [""]
    resources: [services]
    resourceNames: [orders-leader]
    verbs: [get, patch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [orders]
    verbs: [get, update, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: orders-leader
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: orders-leader}
subjects:
  - {kind: ServiceAccount, name: orders}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: orders-follow-leader
data:
  # leader run starts this script in each term and stops it before the next leader starts its own.
  follow-leader.sh: |
    set -u
    # Do not replace timeout with --request-timeout: that flag makes kubectl ignore the pod's
    # credentials (https://github.com/kubernetes/kubernetes/issues/93474).
    while :; do
      # Read the Service's resource version, selected pod and term.
      if found=$(timeout 5 kubectl get service "$SERVICE" --output \
        jsonpath="{.metadata.resourceVersion} pod={.spec.selector['statefulset\.kubernetes\.io/pod-name']} term={.metadata.annotations['leader-term']}"); then
        version=${found%% *} term=${found##* term=} pod=${found#* pod=}
        term=${term:-0} pod=${pod% term=*}
        if [ "$term" -gt "$LEADER_TERM" ]; then
          echo "a later term has begun: $term" >&2
          exit 0
        fi
        if [ "$term $pod" != "$LEADER_TERM $POD_NAME" ]; then
          # The patch fails with a conflict if the Service has changed since the read. Then retry.
          timeout 5 kubectl patch service "$SERVICE" --type=merge --patch "{
            \"metadata\": {\"resourceVersion\": \"$version\", \"annotations\": {\"leader-term\": \"$LEADER_TERM\"}},
            \"spec\": {\"selector\": {\"statefulset.kubernetes.io/pod-name\": \"$POD_NAME\"}}}" || { sleep 0.2; continue; }
        fi
      fi
      sleep 2 # then check that the Service still selects this pod
    done
---
apiVersion: apps/v1
kind: StatefulSet # labels each pod with its own name
metadata:
  name: orders
  labels: {app.kubernetes.io/name: orders}
spec:
  serviceName: orders
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: orders}
  template:
    metadata:
      labels: {app.kubernetes.io/name: orders}
    spec:
      serviceAccountName: orders
      automountServiceAccountToken: false # only the sidecar gets a token, from the volume below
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
            matchLabels: {app.kubernetes.io/name: orders}
      initContainers:
        - name: leader
          image: registry.example.com/leader-kubectl:1.0.0 # docker build --target kubectl
          restartPolicy: Always
          # --check hands leadership to another pod when this pod's application is down or is
          # shutting down. The sidecar would otherwise keep leading, because it is stopped last.
          args: [run, --restart, --grace, 2s, --id, $(POD_NAME), --listen, ":4040",
            --check, "http://127.0.0.1:8080/healthz", --watchdog, 3s,
            --, sh, /scripts/follow-leader.sh]
          env:
            - {name: LEADER_KEY, value: orders} # the election, also for "leader status"
            - {name: LEADER_STORE, value: "kubernetes://"}
            - {name: SERVICE, value: orders-leader}
            - {name: HOME, value: /tmp} # for kubectl
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          ports:
            - {name: leader, containerPort: 4040}
          startupProbe:
            httpGet: {path: /livez, port: leader}
            periodSeconds: 1
            failureThreshold: 30
          livenessProbe:
            httpGet: {path: /livez, port: leader}
          readinessProbe:
            httpGet: {path: /readyz, port: leader}
            periodSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 128Mi}
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: scripts, mountPath: /scripts, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      containers:
        - name: orders
          image: registry.example.com/orders:1.0.0
          env:
            - {name: LEADER_URL, value: "http://127.0.0.1:4040/leader"}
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
      volumes:
        - name: scripts
          configMap: {name: orders-follow-leader}
        - name: tmp
          emptyDir: {}
        - name: token # the files of automountServiceAccountToken, for a single container
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 3600}
              - configMap:
                  name: kube-root-ca.crt
                  items: [{key: ca.crt, path: ca.crt}]
              - downwardAPI:
                  items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orders
spec:
  minAvailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: orders}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: orders
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: orders}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: http}]
    - ports: [{port: 4040}] # for Prometheus, as in sidecar.yaml
      from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
