package stores

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"time"

	_ "k8s.io/client-go/plugin/pkg/client/auth/oidc" // a kubeconfig's auth-provider, as in kubectl
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"example.com/leaderelection/cmd/leader/internal/background"
)

// A provider may accept each refresh token only once, so the login is lost if leader exits between
// sending that token and saving the next one. A command must still end within its time limit. A
// separate process, the refresher, therefore does the refresh, and can outlive the command.

// refresherTitle is the first argument of a refresher. The others are the kubeconfig and the user.
const refresherTitle = "leader-refresher"

// refreshTimeout limits a refresher's wait for other refreshers, and then its wait for the provider.
const refreshTimeout = 30 * time.Second

// runRefresher returns the user's ID token, which is refreshed and saved first if it has expired.
func runRefresher(kubeconfig, user string) (token string, err error) {
	self := "/proc/self/exe" // still this program after an upgrade has replaced the file
	if runtime.GOOS != "linux" {
		self, _ = os.Executable() // starting "" reports the failure
	}
	var stdout, stderr strings.Builder
	err = background.Run(&exec.Cmd{Path: self, Args: []string{refresherTitle, kubeconfig, user}, Stdout: &stdout, Stderr: &stderr})
	if err != nil && stderr.Len() > 0 {
		return "", errors.New(stderr.String())
	}
	if err != nil {
		return "", fmt.Errorf("failed to refresh token: %w", err)
	}
	return stdout.String(), nil
}

// IsRefresher reports whether this process was started to refresh an OIDC login, and so must only
// call [RefresherMain].
func IsRefresher() bool { return len(os.Args) == 3 && os.Args[0] == refresherTitle }

// RefresherMain prints a valid ID token or an error, and returns the exit status.
func RefresherMain() int {
	// These also reach this process when they are meant to stop the command.
	signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	closeInheritedFiles()
	silenceClientGo()
	limit := time.AfterFunc(refreshTimeout, func() {
		_, _ = fmt.Fprint(os.Stderr, silentProvider, " within ", refreshTimeout)
		os.Exit(1)
	})
	loader := newKubeconfigLoader(os.Args[1])

	// Jobs that start in the same minute would all send the same refresh token, and a provider that
	// notices the reuse revokes the login.
	lockUntilExit(loader.GetDefaultFilename())
	limit.Reset(refreshTimeout)
	token, err := currentIDToken(loader, os.Args[2])
	if err != nil {
		_, _ = fmt.Fprint(os.Stderr, err)
		return 1
	}
	_, _ = fmt.Fprint(os.Stdout, token)
	return 0
}

// currentIDToken returns the ID token that kubectl would send now.
func currentIDToken(loader *kubeconfigLoader, user string) (string, error) {
	config, err := loader.Load()
	if err != nil {
		return "", err
	}
	login := config.AuthInfos[user]
	if login == nil || login.AuthProvider == nil {
		return "", fmt.Errorf("failed to refresh token: the kubeconfig has no auth-provider for the user %q", user)
	}
	provider, err := rest.GetAuthProvider("", login.AuthProvider, clientcmd.PersisterForUser(loader, user))
	if err != nil {
		return "", err
	}
	return idTokenOf(provider)
}

// idTokenOf returns a provider's ID token, which the provider refreshes first if it has expired.
func idTokenOf(provider rest.AuthProvider) (string, error) {
	// client-go reveals the token only to the next transport.
	var sent tokenRecorder
	_, err := provider.WrapTransport(&sent).RoundTrip(&http.Request{}) //nolint:bodyclose // it has no body
	return sent.token, err
}

// tokenRecorder records a request's token instead of sending the request.
type tokenRecorder struct{ token string }

func (r *tokenRecorder) RoundTrip(request *http.Request) (*http.Response, error) {
	r.token = strings.TrimPrefix(request.Header.Get("Authorization"), "Bearer ")
	return new(http.Response), nil
}
