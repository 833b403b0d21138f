package stores

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// errKubeconfigProxy replaces client-go's error, which quotes the URL with its password.
var errKubeconfigProxy = errors.New("invalid proxy-url: start it with http://, https:// or socks5://, " +
	"and percent-encode special characters in its password")

// kubeconfig returns the configuration that the URL selects, and a client's settings for it.
func (l Location) kubeconfig() (clientcmd.ClientConfig, *rest.Config, error) {
	parsed, err := parseKubernetesURL(l.URL)
	if err != nil {
		return nil, nil, err
	}
	// Loading a kubeconfig reads client-go's logger, so it would race with setting the logger later.
	silenceClientGo()
	loader := newKubeconfigLoader(parsed.Query().Get("kubeconfig"))
	overrides := &clientcmd.ConfigOverrides{CurrentContext: parsed.Query().Get("context")}
	overrides.Context.Namespace = parsed.Host
	found := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(loader, overrides)
	loaded, err := found.RawConfig() // found keeps the result, so a pipe is read only once
	if err != nil {
		return nil, nil, err
	}
	files := contextFiles(loader.asWritten, &loaded, cmp.Or(overrides.CurrentContext, loaded.CurrentContext))
	for _, file := range files {
		if err := checkSize(file.setting, file.path); err != nil { // client-go would read it whole
			return nil, nil, err
		}
	}
	config, err := found.ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		err = loader.explainNoCluster()
	} else if err != nil && strings.Contains(err.Error(), "invalid 'proxy-url'") {
		err = errKubeconfigProxy
	}
	if err != nil {
		return nil, nil, withoutSecrets(fmt.Errorf("loading the Kubernetes configuration: %w", err), files...)
	}
	return found, config, nil
}

// contextFiles returns the files that a context names. The paths in resolved are absolute.
func contextFiles(asWritten, resolved *api.Config, context string) []namedFile {
	files := func(config *api.Config) []namedFile {
		selected := cmp.Or(config.Contexts[context], new(api.Context))
		cluster := cmp.Or(config.Clusters[selected.Cluster], new(api.Cluster))
		user := cmp.Or(config.AuthInfos[selected.AuthInfo], new(api.AuthInfo))
		provider := cmp.Or(user.AuthProvider, new(api.AuthProviderConfig))
		return []namedFile{
			fileOf(cluster.LocationOfOrigin+": certificate-authority", cluster.CertificateAuthority),
			fileOf(user.LocationOfOrigin+": client-certificate", user.ClientCertificate),
			fileOf(user.LocationOfOrigin+": client-key", user.ClientKey),
			fileOf(user.LocationOfOrigin+": tokenFile", user.TokenFile),
			fileOf(user.LocationOfOrigin+": idp-certificate-authority", provider.Config["idp-certificate-authority"]),
		}
	}
	named := files(asWritten)
	for i, file := range files(resolved) {
		named[i].path = file.path
	}
	return named
}

// kubeconfigLoader loads kubeconfigs as kubectl does, but replaces client-go's errors, which can
// quote every token and key in a file.
type kubeconfigLoader struct {
	*clientcmd.ClientConfigLoadingRules

	// asWritten is the latest result of Load before its paths were made absolute, after which even a
	// token would look like a path.
	asWritten *api.Config
}

// newKubeconfigLoader returns a loader for file, or for the default files if file is "".
func newKubeconfigLoader(file string) *kubeconfigLoader {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = file
	return &kubeconfigLoader{ClientConfigLoadingRules: rules}
}

// Load implements [clientcmd.ClientConfigLoader].
func (l *kubeconfigLoader) Load() (*api.Config, error) {
	for _, file := range l.GetLoadingPrecedence() {
		if err := checkSize("kubeconfig", file); err != nil {
			return nil, err
		}
	}
	rules := *l.ClientConfigLoadingRules
	rules.DoNotResolvePaths = true
	config, err := rules.Load()
	if err != nil {
		return nil, l.explain(err)
	}
	l.asWritten = config.DeepCopy()
	return config, clientcmd.ResolveLocalPaths(config)
}

// GetStartingConfig implements [clientcmd.ConfigAccess]. client-go calls it to save a refreshed login.
func (l *kubeconfigLoader) GetStartingConfig() (*api.Config, error) {
	config, err := l.ClientConfigLoadingRules.GetStartingConfig()
	if err != nil {
		return nil, l.explain(err)
	}
	return config, nil
}

// explain describes the first file that client-go could not load. client-go keeps only the text of
// most errors, and a pipe cannot be read again to reproduce them.
func (l *kubeconfigLoader) explain(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return l.file(pathErr.Path).errorOf(pathErr)
	}
	for _, file := range l.GetLoadingPrecedence() {
		_, problem, isOfFile := strings.Cut(err.Error(), `error loading config file "`+file+`": `)
		if !isOfFile {
			continue
		}
		problem, _, _ = strings.Cut(problem, ", error loading config file ")
		if operation, cause, _ := strings.Cut(problem, " "+file+": "); operation == "open" || operation == "read" {
			return l.file(file).errorOf(errors.New(strings.TrimSuffix(cause, "]"))) // brackets enclose several errors
		}
		return l.file(file).errorOf(errors.New(kubeconfigProblem(problem)))
	}
	return errors.New("invalid kubeconfig: " + unknownProblem)
}

// explainNoCluster replaces client-go's error for an empty configuration, which advises a variable
// that leader ignores, and does not mention the files that it has skipped because they are missing.
func (l *kubeconfigLoader) explainNoCluster() error {
	if len(l.asWritten.Contexts) > 0 {
		return errors.New("the kubeconfig selects no cluster: set its current-context or add ?context=NAME to the URL, " +
			"and check that the context's cluster exists and has a server")
	}
	for _, file := range l.GetLoadingPrecedence() {
		if _, err := os.Stat(file); err != nil && file != "" {
			return fmt.Errorf("found neither a kubeconfig nor a pod's service account: %w", l.file(file).errorOf(err))
		}
	}
	return fmt.Errorf("no context is defined in %s", strings.Join(l.GetLoadingPrecedence(), " or "))
}

// file returns a kubeconfig with the name of the setting that selects it.
func (l *kubeconfigLoader) file(path string) namedFile {
	if l.ExplicitPath == "" && os.Getenv(clientcmd.RecommendedConfigPathEnvVar) != "" {
		return fileOf(clientcmd.RecommendedConfigPathEnvVar, path)
	}
	return fileOf("kubeconfig", path)
}

// kubeconfigProblems lists client-go's errors about the contents of a kubeconfig. The submatches
// contain only line numbers and the names of fields and entries.
var kubeconfigProblems = []struct {
	pattern *regexp.Regexp
	problem string
}{
	{regexp.MustCompile(`NamedAuthInfo into \S+ duplicate name ("[^"]*") in list`), "two users have the name $1: rename or remove one"},
	{regexp.MustCompile(`NamedCluster into \S+ duplicate name ("[^"]*") in list`), "two clusters have the name $1: rename or remove one"},
	{regexp.MustCompile(`NamedContext into \S+ duplicate name ("[^"]*") in list`), "two contexts have the name $1: rename or remove one"},
	{regexp.MustCompile(`^yaml: line (\d+):`), "invalid YAML near line $1: check the indentation and the quotes, and use no tabs"},
	{regexp.MustCompile(`^yaml: control characters`), "invalid YAML: remove the invisible control characters, which cat -v shows"},
	{regexp.MustCompile(`^yaml: `), "invalid YAML: put quotes around a value that starts with punctuation, and save the file as UTF-8"},
	{regexp.MustCompile(`illegal base64 data`), "the value of certificate-authority-data, client-certificate-data or client-key-data is not valid base64"},
	{regexp.MustCompile(`into Go struct field \w*\.([\w.-]+) of type`), "$1 has the wrong type: check its indentation, dashes and quotes"},
	{regexp.MustCompile(`couldn't get version/kind|^no kind `), "the file is not a kubeconfig, which is plain YAML with apiVersion: v1 and kind: Config"},
}

const unknownProblem = `the cause is not shown, because it can contain credentials; "kubectl config view" names it`

// kubeconfigProblem returns the cause that an error of client-go names, without any value.
func kubeconfigProblem(message string) string {
	for _, known := range kubeconfigProblems {
		if match := known.pattern.FindStringSubmatchIndex(message); match != nil {
			return string(known.pattern.ExpandString(nil, known.problem, message, match))
		}
	}
	return "invalid contents: " + unknownProblem
}
