package validate

import (
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
)

// References must resolve, because the API server accepts a Service that selects no pod and a probe
// of a port that does not exist.
func TestSelectorsFindPods(t *testing.T) {
	for _, m := range manifests(t) {
		all := workloads(m)
		if len(all) == 0 && len(of[*rbacv1.Role](m)) == 0 && len(of[*flowcontrolv1.FlowSchema](m)) == 0 {
			t.Errorf("%s: got no workload, Role or FlowSchema, want at least one", m.file)
		}
		selects := func(what string, selector *metav1.LabelSelector) {
			t.Helper()
			parsed, err := metav1.LabelSelectorAsSelector(selector)
			if err != nil || parsed.Empty() || !slices.ContainsFunc(all, func(w workload) bool { return parsed.Matches(labels.Set(w.pod.Labels)) }) {
				t.Errorf("%s: %s has selector %v (error %v), want it to match a pod in the same file", m.file, what, parsed, err)
			}
		}
		for _, w := range all {
			selects(w.name, w.selector)
			for _, spread := range w.pod.Spec.TopologySpreadConstraints {
				selects(w.name+"'s topology", spread.LabelSelector)
			}
		}
		for _, one := range of[*policyv1.PodDisruptionBudget](m) {
			selects("PodDisruptionBudget "+one.Name, one.Spec.Selector)
		}
		for _, one := range of[*networkingv1.NetworkPolicy](m) {
			selects("NetworkPolicy "+one.Name, &one.Spec.PodSelector)
		}
		for _, one := range of[*corev1.Service](m) {
			delete(one.Spec.Selector, "statefulset.kubernetes.io/pod-name") // the StatefulSet controller adds this label
			selects("Service "+one.Name, &metav1.LabelSelector{MatchLabels: one.Spec.Selector})
			for _, port := range one.Spec.Ports {
				if !slices.ContainsFunc(all, func(w workload) bool {
					return slices.ContainsFunc(w.containers(), func(c corev1.Container) bool { return hasPort(c, port.TargetPort) })
				}) {
					t.Errorf("%s: Service %s targets port %v, which no container has", m.file, one.Name, port.TargetPort)
				}
			}
		}
	}
}

func hasPort(c corev1.Container, port intstr.IntOrString) bool {
	return slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool {
		return port.Type == intstr.String && p.Name == port.StrVal || port.Type == intstr.Int && p.ContainerPort == port.IntVal
	})
}

// The cluster tests show that the permissions are sufficient, but not that they are minimal.
func TestPermissionsAreMinimal(t *testing.T) {
	for _, m := range manifests(t) {
		for _, w := range workloads(m) {
			if ptr.Deref(w.pod.Spec.AutomountServiceAccountToken, true) {
				t.Errorf("%s: %s mounts the service account token in every container, want automountServiceAccountToken: false", m.file, w.name)
			}
		}
		needsAllLeases := filepath.Base(m.file) == "lease-shards.yaml"
		for _, role := range of[*rbacv1.Role](m) {
			for _, rule := range role.Rules {
				if len(rule.ResourceNames) == 0 && !needsAllLeases || slices.Contains(rule.Verbs, "*") {
					t.Errorf("%s: Role %s has the rule %v, want named resources and verbs", m.file, role.Name, rule)
				}
			}
		}
	}
}

func TestContainersAreConfined(t *testing.T) {
	nonRoot := &corev1.PodSecurityContext{
		RunAsNonRoot: ptr.To(true), RunAsUser: ptr.To(int64(65532)), RunAsGroup: ptr.To(int64(65532)),
		SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
	confined := &corev1.SecurityContext{
		AllowPrivilegeEscalation: ptr.To(false), ReadOnlyRootFilesystem: ptr.To(true), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
	for _, w := range allWorkloads(t) {
		if !reflect.DeepEqual(w.pod.Spec.SecurityContext, nonRoot) {
			t.Errorf("%s: got pod security context %v, want %v", w.name, w.pod.Spec.SecurityContext, nonRoot)
		}
		for _, c := range w.containers() {
			if !reflect.DeepEqual(c.SecurityContext, confined) {
				t.Errorf("%s: %s: got security context %v, want %v", w.name, c.Name, c.SecurityContext, confined)
			}
			if c.Resources.Limits.Memory().IsZero() || !c.Resources.Limits.Cpu().IsZero() {
				t.Errorf("%s: %s: got limits %v, want a memory limit and no CPU limit, because throttling makes leaders lose their leases", w.name, c.Name, c.Resources.Limits)
			}
			if _, tag, _ := strings.Cut(c.Image, ":"); tag == "" || tag == "latest" {
				t.Errorf("%s: %s: image %s has no version", w.name, c.Name, c.Image)
			}
		}
	}
}

// A leader that is killed at the end of the grace period cannot release its lease.
func TestGracePeriodAllowsReleasingTheLease(t *testing.T) {
	const drainTimeout = 30 * time.Second // the library's default
	for _, w := range allWorkloads(t) {
		needs := drainTimeout + time.Second
		for _, c := range w.pod.Spec.InitContainers {
			if ptr.Deref(c.RestartPolicy, "") != corev1.ContainerRestartPolicyAlways {
				t.Errorf("%s: init container %s is not a sidecar, so the other containers would never start", w.name, c.Name)
			}
			grace, err := time.ParseDuration(c.Args[slices.Index(c.Args, "--grace")+1])
			if err != nil {
				t.Errorf("%s: %s: %v", w.name, c.Name, err)
			}
			needs = drainTimeout + grace + 10*time.Second // leader run may need 10 s beyond --grace
		}
		if has := time.Duration(ptr.Deref(w.pod.Spec.TerminationGracePeriodSeconds, 30)) * time.Second; has < needs {
			t.Errorf("%s: got a termination grace period of %v, want at least %v", w.name, has, needs)
		}
	}
}
