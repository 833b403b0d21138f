# Has the Prometheus Operator scrape the pods of the manifests in deploy/kubernetes. Apply it in the
# pods' namespace, and replace the names below with those of your applications.
#
# Your Prometheus must select this object (podMonitorSelector, podMonitorNamespaceSelector), and the
# manifests' NetworkPolicies must admit its namespace, which they assume to be "monitoring".
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: leaderelection
spec:
  selector:
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [consumer, orders, reports, scheduler]}
  podMetricsEndpoints: # alerts.yaml assumes an interval of 15 s
    - {port: leader, interval: 15s} # leader --listen
    - {port: probes, interval: 15s} # embedded.yaml
