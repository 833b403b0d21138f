package stores

import (
	"fmt"
	"net/http"
	"net/http/httptrace"
	"os"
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
// credential plugin. The plugin keeps running, also after this process has exited, because killing
// it could lose a token that it has just received.
type cancelablePlugin struct {
	next http.RoundTripper
	// abandoned is closed when the last canceled request has returned. New requests wait for that,
	// so that goroutines do not pile up behind a plugin that hangs.
	abandoned atomic.Pointer[chan struct{}]
}

func (c *cancelablePlugin) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx := request.Context()
	if abandoned := c.abandoned.Load(); abandoned != nil {
		select {
		case <-*abandoned:
		case <-ctx.Done():
			return nil, fmt.Errorf("%s: %w", slowPlugin, ctx.Err())
		}
	}
	var hasCredentials atomic.Bool
	trace := &httptrace.ClientTrace{GetConn: func(string) { hasCredentials.Store(true) }}
	request = request.Clone(httptrace.WithClientTrace(ctx, trace))

	var response *http.Response
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		response, err = c.next.RoundTrip(request) //nolint:bodyclose // the caller or the cancellation closes it
	}()
	select {
	case <-done:
		return response, err
	case <-ctx.Done():
		c.abandoned.Store(&done)
		if hasCredentials.Load() {
			return nil, ctx.Err()
		}
		return nil, fmt.Errorf("%s: %w", slowPlugin, ctx.Err())
	}
}
