package validate

import (
	"encoding/json"
	"reflect"
	"regexp"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"sigs.k8s.io/yaml"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
)

// relabeling is a rule in the format of prometheus.yml.
type relabeling struct {
	SourceLabels []string `json:"source_labels"`
	Regex        string   `json:"regex"`
	TargetLabel  string   `json:"target_label"`
	Replacement  string   `json:"replacement"`
}

// operatorRelabeling is the same rule in the format of a PodMonitor.
type operatorRelabeling struct {
	SourceLabels []string `json:"sourceLabels"`
	Regex        string   `json:"regex"`
	TargetLabel  string   `json:"targetLabel"`
	Replacement  string   `json:"replacement"`
}

func relabelingOfTheManual(t *testing.T) relabeling {
	t.Helper()
	block := docexample.Block(t, "../../docs/operations/metrics.md", "metric_relabel_configs:")
	var job struct {
		Rules []relabeling `json:"metric_relabel_configs"`
	}
	must.Succeed(t, yaml.UnmarshalStrict([]byte(block), &job))
	if len(job.Rules) != 1 {
		t.Fatalf("got %d rules, want 1 in\n%s", len(job.Rules), block)
	}
	return job.Rules[0]
}

// apply returns the labels that Prometheus stores for a scraped series.
func (r relabeling) apply(t *testing.T, scraped labels.Labels) labels.Labels {
	t.Helper()
	encoded, err := json.Marshal(r)
	must.Succeed(t, err)
	config := relabel.DefaultRelabelConfig
	must.Succeed(t, json.Unmarshal(encoded, &config))
	must.Succeed(t, config.Validate(model.LegacyValidation))
	builder := labels.NewBuilder(scraped)
	if !relabel.ProcessBuilder(builder, &config) {
		t.Fatalf("the rule drops %s, want it to keep every series", scraped)
	}
	return builder.Labels()
}

// The alerts separate elections by name. A prefix on production's names would break silences and the
// runbook's commands.
func TestRelabelingPrefixesOnlyTheElectionsOfStaging(t *testing.T) {
	const isLeader = "leaderelection_is_leader"
	rule := relabelingOfTheManual(t)
	for _, test := range []struct{ metric, namespace, election, want string }{
		{metric: isLeader, namespace: "staging", election: "reports", want: "staging:reports"},
		{metric: "leaderelection_job_per_seconds", namespace: "staging", election: "invoices", want: "staging:invoices"},
		{metric: "leaderelection_shards", namespace: "staging", election: "ingest/*", want: "staging:ingest/*"},
		{metric: isLeader, namespace: "production", election: "reports", want: "reports"},
		{metric: isLeader, namespace: "production", election: "staging", want: "staging"},
		{metric: isLeader, namespace: "staging-tools", election: "reports", want: "reports"},
		{metric: isLeader, namespace: "", election: "reports", want: "reports"},
		{metric: "votes_total", namespace: "staging", election: "mayor", want: "mayor"},
		{metric: "go_goroutines", namespace: "staging", election: "", want: ""},
	} {
		series := labels.NewBuilder(labels.FromStrings("__name__", test.metric, "instance", "a"))
		scraped := series.Set("namespace", test.namespace).Set("election", test.election).Labels()
		want := series.Set("election", test.want).Labels()
		if got := rule.apply(t, scraped); !labels.Equal(got, want) {
			t.Errorf("%s becomes %s, want %s", scraped, got, want)
		}
	}
}

// An endpoint without the rule would leave its elections mixed with those of production.
func TestPodMonitorOffersTheRelabelingOnEachEndpoint(t *testing.T) {
	commentedRule := regexp.MustCompile(`(?m)^( +)# (metricRelabelings:|  )`)
	uncommented := commentedRule.ReplaceAllString(text(t, "../prometheus/podmonitor.yaml"), "$1$2")
	var monitor struct {
		Spec struct {
			PodMetricsEndpoints []struct {
				Port              string
				MetricRelabelings []operatorRelabeling
			}
		}
	}
	must.Succeed(t, yaml.Unmarshal([]byte(uncommented), &monitor))
	if len(monitor.Spec.PodMetricsEndpoints) == 0 {
		t.Fatalf("got no endpoints, want some in\n%s", uncommented)
	}
	want := []operatorRelabeling{operatorRelabeling(relabelingOfTheManual(t))}
	for _, endpoint := range monitor.Spec.PodMetricsEndpoints {
		if !reflect.DeepEqual(endpoint.MetricRelabelings, want) {
			t.Errorf("the endpoint %s has the rules %+v, want the manual's %+v", endpoint.Port, endpoint.MetricRelabelings, want)
		}
	}
}
