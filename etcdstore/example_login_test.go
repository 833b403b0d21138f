package etcdstore_test

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// This file compiles the example of docs/operations/passwords.md.
var _ = useCurrentLogin

var currentLogin func(context.Context) (user, password string, err error)

type currentAuth struct{ clientv3.Auth }

func (a currentAuth) Authenticate(ctx context.Context, _, _ string) (*clientv3.AuthenticateResponse, error) {
	user, password, err := currentLogin(ctx)
	if err != nil {
		return nil, err
	}
	return a.Auth.Authenticate(ctx, user, password)
}

func useCurrentLogin(client *clientv3.Client) { client.Auth = currentAuth{client.Auth} }
