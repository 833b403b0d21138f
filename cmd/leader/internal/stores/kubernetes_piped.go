package stores

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"
)

// A kubeconfig can come through a pipe, for example from a secret store. A refresher could neither
// read it again nor save new tokens in it, so this process refreshes its login and keeps the tokens.

func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

// pipedLogin refreshes a login in memory. Calls of nextToken must not overlap.
type pipedLogin struct {
	name      string // of the auth-provider
	config    atomic.Pointer[map[string]string]
	timeout   time.Duration
	abandoned int // how many refreshes have timed out
}

func newPipedLogin(login *api.AuthProviderConfig) *pipedLogin {
	l := &pipedLogin{name: login.Name, timeout: refreshTimeout}
	l.config.Store(&login.Config)
	return l
}

// nextToken returns a valid ID token.
func (l *pipedLogin) nextToken() (string, error) {
	// client-go cannot cancel a refresh, and its provider stays locked until the refresh ends. It
	// caches providers by the cluster's address, which it uses for nothing else, so a new address
	// replaces a locked provider, which stays in the cache. Other logins must not get the same one.
	address := fmt.Sprintf("%p %d", l, l.abandoned)
	provider, err := rest.GetAuthProvider(address, &api.AuthProviderConfig{Name: l.name, Config: *l.config.Load()}, l)
	if err != nil {
		return "", err
	}
	r := refresh{done: make(chan struct{})}
	go func() {
		defer close(r.done)
		r.token, r.err = idTokenOf(provider)
	}()
	select {
	case <-r.done:
		return r.token, r.err
	case <-time.After(l.timeout):
		l.abandoned++
		return "", fmt.Errorf("%s within %s", silentProvider, l.timeout)
	}
}

// Persist implements [rest.AuthProviderConfigPersister]. It keeps the latest tokens for the next
// provider.
func (l *pipedLogin) Persist(config map[string]string) error {
	l.config.Store(&config)
	return nil
}
