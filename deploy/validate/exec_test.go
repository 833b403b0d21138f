package validate

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"example.com/leaderelection/internal/testkit/docexample"
)

// Without -c, kubectl selects the application's container. The Dockerfile's default image has the
// binary only at /leader, which is not on its PATH.
func TestManualRunsStatusWhereLeaderIs(t *testing.T) {
	commands := docexample.Block(t, "../../docs/operations/deploy.md", "kubectl exec")
	syntax := regexp.MustCompile(`^kubectl exec deployment/(\S+)(?: -c (\S+))? -- (\S+) status +# with (\S+)`)
	for line := range strings.Lines(commands) {
		parts := syntax.FindStringSubmatch(line)
		if parts == nil {
			t.Fatalf("got the command %q, want one that matches %s", line, syntax)
		}
		deployment, name, program, file := parts[1], parts[2], parts[3], parts[4]
		w := workloads(manifest{file, read(t, "../kubernetes/"+file)})[0]
		if name == "" {
			name = w.pod.Spec.Containers[0].Name
		}
		isSelected := func(c corev1.Container) bool { return c.Name == name && leaderIn(c) == program }
		if w.name != deployment || !slices.ContainsFunc(w.containers(), isSelected) {
			t.Errorf("%s has no deployment %s with the program %s in its container %s", file, deployment, program, name)
		}
	}
}

// leaderIn returns the command that starts leader in a container, or "" if the container lacks it.
func leaderIn(c corev1.Container) string {
	switch {
	case strings.HasPrefix(path.Base(c.Image), "leader:"):
		return "/leader"
	case slices.Contains(c.Command, "/usr/local/bin/leader"):
		return "leader"
	default:
		return ""
	}
}
