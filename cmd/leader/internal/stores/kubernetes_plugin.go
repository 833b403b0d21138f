package stores

import (
	"fmt"
	"net/http"
	"net/http/httptrace"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/term"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// slowPlugin starts the error for a request that was canceled while it waited for its credentials.
const slowPlugin = "the credential plugin has not finished"

// mayPrompt reports whether a credential plugin can read from the terminal. A command must not exit
// while the user is typing a password, and the user can end such a plugin with Ctrl-C.
func mayPrompt(plugin *clientcmdapi.ExecConfig) bool {
	return plugin.InteractiveMode != clientcmdapi.NeverExecInteractiveMode && term.IsTerminal(int(os.Stdin.Fd()))
}

// cancelablePlugin returns when a request is canceled, which client-go does not while it waits for a
// credential plugin. The plugin keeps running, because killing it could lose a token that it has just
// received. However, a command with a guardian kills it at its exit, so that a plugin that hangs does
// not hold cron's output open.
type cancelablePlugin struct {
	next http.RoundTripper
	// turn is held by the one request that may be waiting for the plugin. Inside client-go, the others
	// would pile up, and would each start the plugin again, long after they were canceled.
	turn chan struct{}
}

func newCancelablePlugin(next http.RoundTripper) *cancelablePlugin {
	return &cancelablePlugin{next: next, turn: make(chan struct{}, 1)}
}

func (c *cancelablePlugin) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx := request.Context()
	select {
	case c.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("%s: %w", slowPlugin, ctx.Err())
	}
	endTurn := sync.OnceFunc(func() { <-c.turn })
	var hasCredentials atomic.Bool
	trace := &httptrace.ClientTrace{GetConn: func(string) {
		hasCredentials.Store(true)
		endTurn()
	}}
	request = request.Clone(httptrace.WithClientTrace(ctx, trace))

	var response *http.Response
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer endTurn()
		response, err = c.next.RoundTrip(request) //nolint:bodyclose // the caller or the cancellation closes it
	}()
	select {
	case <-done:
		return response, err
	case <-ctx.Done():
		if hasCredentials.Load() {
			return nil, ctx.Err()
		}
		return nil, fmt.Errorf("%s: %w", slowPlugin, ctx.Err())
	}
}
