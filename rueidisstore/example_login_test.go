package rueidisstore_test

import (
	"context"
	"log"

	"github.com/redis/rueidis"

	"example.com/leaderelection/rueidisstore"
)

// currentLogin gets the credentials from a file or a cloud SDK. It should cache them, because a
// lease renewal may have to wait for it.
var currentLogin func(context.Context) (user, password string, err error)

func newRueidis(options rueidis.ClientOption) (rueidis.Client, error) {
	options.AuthCredentialsFn = func(rueidis.AuthCredentialsContext) (rueidis.AuthCredentials, error) {
		user, password, err := currentLogin(context.Background())
		return rueidis.AuthCredentials{Username: user, Password: password}, err
	}
	return rueidisstore.NewClient(options, nil)
}

// Set AuthCredentialsFn to change the password or the user without a restart. With Sentinel, use
// the example RotatingSentinelLogin instead.
func Example_rotatingLogin() {
	client, err := newRueidis(rueidis.ClientOption{InitAddress: []string{"localhost:6379"}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	_ = rueidisstore.New(client)
}
