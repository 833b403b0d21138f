package validate

import (
	"bufio"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"
)

// kinds has a constructor for each kind that the manifests use.
var kinds = map[metav1.TypeMeta]func() metav1.Object{
	{APIVersion: "v1", Kind: "Service"}:                                 func() metav1.Object { return new(corev1.Service) },
	{APIVersion: "v1", Kind: "ServiceAccount"}:                          func() metav1.Object { return new(corev1.ServiceAccount) },
	{APIVersion: "v1", Kind: "ConfigMap"}:                               func() metav1.Object { return new(corev1.ConfigMap) },
	{APIVersion: "apps/v1", Kind: "Deployment"}:                         func() metav1.Object { return new(appsv1.Deployment) },
	{APIVersion: "apps/v1", Kind: "StatefulSet"}:                        func() metav1.Object { return new(appsv1.StatefulSet) },
	{APIVersion: "batch/v1", Kind: "CronJob"}:                           func() metav1.Object { return new(batchv1.CronJob) },
	{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"}:              func() metav1.Object { return new(policyv1.PodDisruptionBudget) },
	{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy"}:         func() metav1.Object { return new(networkingv1.NetworkPolicy) },
	{APIVersion: "coordination.k8s.io/v1", Kind: "Lease"}:               func() metav1.Object { return new(coordinationv1.Lease) },
	{APIVersion: "flowcontrol.apiserver.k8s.io/v1", Kind: "FlowSchema"}: func() metav1.Object { return new(flowcontrolv1.FlowSchema) },
	{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "Role"}:          func() metav1.Object { return new(rbacv1.Role) },
	{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "RoleBinding"}:   func() metav1.Object { return new(rbacv1.RoleBinding) },
}

// manifest holds the objects of one file.
type manifest struct {
	file    string
	objects []metav1.Object
}

// manifests reads all shipped manifests.
func manifests(t *testing.T) (all []manifest) {
	t.Helper()
	files, err := filepath.Glob("../kubernetes/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("got no manifests (error %v), want at least one", err)
	}
	for _, file := range files {
		all = append(all, manifest{file, read(t, file)})
	}
	return all
}

// read parses a manifest as strictly as kubectl --validate=strict: unknown, duplicate and mistyped
// fields are errors.
func read(t *testing.T, file string) (all []metav1.Object) {
	t.Helper()
	for documents := utilyaml.NewYAMLReader(bufio.NewReader(strings.NewReader(text(t, file)))); ; {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return all
		}
		var kind metav1.TypeMeta
		err = errors.Join(err, yaml.Unmarshal(document, &kind))
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		object := kinds[kind]
		if object == nil {
			t.Fatalf("%s: unknown kind %v: add it to kinds", file, kind)
		}
		one := object()
		if err := yaml.UnmarshalStrict(document, one); err != nil {
			t.Fatalf("%s: %s: %v", file, kind.Kind, err)
		}
		if wrong := validation.IsDNS1123Subdomain(one.GetName()); wrong != nil {
			t.Errorf("%s: the name %q is invalid: %v", file, one.GetName(), wrong)
		}
		all = append(all, one)
	}
}

// of returns the objects of one kind.
func of[T metav1.Object](m manifest) (found []T) {
	for _, object := range m.objects {
		if one, ok := object.(T); ok {
			found = append(found, one)
		}
	}
	return found
}

// workload is a Deployment, StatefulSet or CronJob.
type workload struct {
	name     string
	selector *metav1.LabelSelector
	pod      corev1.PodTemplateSpec
}

func workloads(m manifest) (all []workload) {
	for _, one := range of[*appsv1.Deployment](m) {
		all = append(all, workload{one.Name, one.Spec.Selector, one.Spec.Template})
	}
	for _, one := range of[*appsv1.StatefulSet](m) {
		all = append(all, workload{one.Name, one.Spec.Selector, one.Spec.Template})
	}
	for _, one := range of[*batchv1.CronJob](m) { // Kubernetes generates their selector
		pod := one.Spec.JobTemplate.Spec.Template
		all = append(all, workload{one.Name, &metav1.LabelSelector{MatchLabels: pod.Labels}, pod})
	}
	return all
}

// allWorkloads returns the workloads of all manifests.
func allWorkloads(t *testing.T) (all []workload) {
	t.Helper()
	for _, m := range manifests(t) {
		all = append(all, workloads(m)...)
	}
	return all
}

// containers returns the pod's containers, sidecars first.
func (w workload) containers() []corev1.Container {
	return slices.Concat(w.pod.Spec.InitContainers, w.pod.Spec.Containers)
}
