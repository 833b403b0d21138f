package clustertest

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

// apiServerMetric returns the sum of the API server's series that have all the given labels.
func apiServerMetric(t *testing.T, name string, labels ...string) (sum float64) {
	t.Helper()
	metrics, err := kubectl("", "get", "--raw", "/metrics")
	must.Succeed(t, err)
	for line := range strings.Lines(metrics) {
		series, value, _ := strings.Cut(line, "} ")
		lacks := func(label string) bool { return !strings.Contains(series, label) }
		if strings.HasPrefix(series, name+"{") && !slices.ContainsFunc(labels, lacks) {
			number, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			must.Succeed(t, err)
			sum += number
		}
	}
	return sum
}
