package stores

import (
	"errors"
	"fmt"
	"net/url"
	"os"

	"github.com/go-logr/logr"
	coordination "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/gentype"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"

	"example.com/leaderelection/kubernetesstore"
)

// openKubernetes finds the cluster as kubectl does, or as a program in it.
func openKubernetes(l Location) (Store, error) {
	if l.TLS != (TLSFiles{}) {
		return Store{}, errors.New("the flags --tls-… are not for Kubernetes: its certificates are in the kubeconfig")
	}
	if l.hasPasswordFile() {
		return Store{}, errors.New("--password-file is not for Kubernetes: its credentials come from the kubeconfig or the pod's service account")
	}
	parsed, err := url.Parse(l.URL)
	if err != nil || parsed.Path != "" {
		return Store{}, errKubernetesURL
	}
	rules, overrides := clientcmd.NewDefaultClientConfigLoadingRules(), &clientcmd.ConfigOverrides{}
	overrides.Context.Namespace = parsed.Host
	for name, values := range parsed.Query() {
		switch name {
		case "context":
			overrides.CurrentContext = values[0]
		case "kubeconfig":
			rules.ExplicitPath = values[0]
		default:
			return Store{}, errKubernetesURL
		}
	}
	found := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, overrides)
	config, err := found.ClientConfig()
	if err != nil {
		return Store{}, fmt.Errorf("finding a cluster of Kubernetes: %w", err)
	}
	namespace, _, err := found.Namespace()
	if err != nil {
		return Store{}, fmt.Errorf("finding the namespace: %w", err)
	}
	klog.SetLogger(logr.Discard()) // its errors come back to us, too
	leases, err := leasesOf(config, namespace)
	if err != nil {
		return Store{}, err
	}
	return Store{kubernetesstore.New(leases), func() {}}, nil
}

// noticesSilence has client-go dial anew when a server has vanished, after 4 s instead of 45. It
// takes that from the environment only.
var noticesSilence = map[string]string{"HTTP2_READ_IDLE_TIMEOUT_SECONDS": "2", "HTTP2_PING_TIMEOUT_SECONDS": "2"}

// leasesOf is what a clientset has, without the types of all other resources: they would double
// the size of leader.
func leasesOf(config *rest.Config, namespace string) (kubernetesstore.Leases, error) {
	types := runtime.NewScheme()
	if err := coordination.AddToScheme(types); err != nil {
		return nil, err
	}
	version := coordination.SchemeGroupVersion
	config.GroupVersion, config.APIPath, config.QPS = &version, "/apis", -1
	config.NegotiatedSerializer = serializer.NewCodecFactory(types).WithoutConversion()
	for name, value := range noticesSilence {
		if _, given := os.LookupEnv(name); !given {
			_ = os.Setenv(name, value)
			defer func() { _ = os.Unsetenv(name) }() // no command inherits it
		}
	}
	client, err := rest.RESTClientFor(config)
	if err != nil {
		return nil, err
	}
	return gentype.NewClientWithList[*coordination.Lease, *coordination.LeaseList]("leases", client, runtime.NewParameterCodec(types), namespace,
		func() *coordination.Lease { return new(coordination.Lease) }, func() *coordination.LeaseList { return new(coordination.LeaseList) }), nil
}
