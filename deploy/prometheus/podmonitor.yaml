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
    - port: leader # leader --listen
      interval: 15s
      # If one Prometheus scrapes staging and production, equal election names hide production's
      # failures. Give staging's elections other names, or uncomment the rule on both endpoints, with
      # your namespace for "staging". Never prefix production. docs/operations/metrics.md has the costs.
      #
      # metricRelabelings:
      #   - sourceLabels: [__name__, namespace, election]
      #     regex: leaderelection_.*;(staging);(.+)
      #     targetLabel: election
      #     replacement: $1:$2
    - port: probes # embedded.yaml
      interval: 15s
      # metricRelabelings:
      #   - sourceLabels: [__name__, namespace, election]
      #     regex: leaderelection_.*;(staging);(.+)
      #     targetLabel: election
      #     replacement: $1:$2
