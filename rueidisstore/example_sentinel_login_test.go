package rueidisstore_test

import (
	"context"
	"log"
	"net"

	"github.com/redis/rueidis"

	"example.com/leaderelection/rueidisstore"
)

// A loginFunc gets credentials from a file or a cloud SDK. It should cache them, because a lease
// renewal may have to wait for it.
type loginFunc func(context.Context) (user, password string, err error)

var currentRedisLogin, currentSentinelLogin loginFunc

func newSentinelClient(options rueidis.ClientOption, redisLogin, sentinelLogin loginFunc) (rueidis.Client, error) {
	sentinelPorts := map[string]bool{}
	for _, address := range options.InitAddress {
		sentinelPorts[portOf(address)] = true
	}
	options.AuthCredentialsFn = func(server rueidis.AuthCredentialsContext) (rueidis.AuthCredentials, error) {
		login := redisLogin
		if sentinelPorts[portOf(server.Address.String())] {
			login = sentinelLogin
		}
		user, password, err := login(context.Background())
		return rueidis.AuthCredentials{Username: user, Password: password}, err
	}
	return rueidisstore.NewClient(options, nil)
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address) // an invalid address fails when rueidis dials it
	return port
}

// rueidis calls AuthCredentialsFn for sentinels too, and then ignores Sentinel.Password. The hook
// gets only the server's IP address and port, so this example chooses the login by the port.
// InitAddress must include every port that a sentinel uses, and Redis must use other ports.
func Example_rotatingSentinelLogin() {
	options := rueidis.ClientOption{
		InitAddress: []string{"sentinel-1:26379", "sentinel-2:26379", "sentinel-3:26379"},
		Sentinel:    rueidis.SentinelOption{MasterSet: "main"},
	}
	client, err := newSentinelClient(options, currentRedisLogin, currentSentinelLogin)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	_ = rueidisstore.New(client)
}
