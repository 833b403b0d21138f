package stores

import (
	"os"
	"sync"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"
)

// A kubeconfig can come through a pipe, for example from a secret store. A refresher could neither
// read it again nor save new tokens in it, so this process refreshes its login and keeps the tokens.

func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

// refreshInMemory returns a function that returns a valid ID token for the login.
func refreshInMemory(login *api.AuthProviderConfig) func() (string, error) {
	// The provider holds the latest refresh token.
	getProvider := sync.OnceValues(func() (rest.AuthProvider, error) { return rest.GetAuthProvider("", login, unsavedTokens{}) })
	return func() (string, error) {
		provider, err := getProvider()
		if err != nil {
			return "", err
		}
		return idTokenOf(provider)
	}
}

// unsavedTokens is a [rest.AuthProviderConfigPersister] that saves nothing.
type unsavedTokens struct{}

func (unsavedTokens) Persist(map[string]string) error { return nil }
