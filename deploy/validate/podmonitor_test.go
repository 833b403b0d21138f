package validate

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	"example.com/leaderelection/internal/testkit/must"
)

// The Prometheus Operator silently ignores pods whose labels or port names do not match.
func TestPodMonitorScrapesEachManifestOnce(t *testing.T) {
	var monitor struct {
		Spec struct {
			Selector            metav1.LabelSelector
			PodMetricsEndpoints []struct{ Port string }
		}
	}
	must.Succeed(t, yaml.Unmarshal([]byte(text(t, "../prometheus/podmonitor.yaml")), &monitor))
	selector, err := metav1.LabelSelectorAsSelector(&monitor.Spec.Selector)
	must.Succeed(t, err)
	for _, w := range allWorkloads(t) {
		if w.pod.Spec.RestartPolicy == corev1.RestartPolicyNever {
			continue // a job serves no metrics
		}
		targets := 0
		for _, endpoint := range monitor.Spec.PodMetricsEndpoints {
			serves := func(c corev1.Container) bool { return hasPort(c, intstr.FromString(endpoint.Port)) }
			if selector.Matches(labels.Set(w.pod.Labels)) && slices.ContainsFunc(w.containers(), serves) {
				targets++
			}
		}
		if targets != 1 {
			t.Errorf("each pod of %s has %d scrape targets, want 1", w.name, targets)
		}
	}
}
