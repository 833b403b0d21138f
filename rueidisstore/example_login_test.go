package rueidisstore_test

import (
	"context"

	"github.com/redis/rueidis"
)

// This file compiles the example of docs/operations/passwords.md.
var _ = newRueidis

var currentLogin func(context.Context) (user, password string, err error)

func newRueidis(options rueidis.ClientOption) (rueidis.Client, error) {
	options.AuthCredentialsFn = func(rueidis.AuthCredentialsContext) (rueidis.AuthCredentials, error) {
		user, password, err := currentLogin(context.Background())
		return rueidis.AuthCredentials{Username: user, Password: password}, err
	}
	return rueidis.NewClient(options)
}
