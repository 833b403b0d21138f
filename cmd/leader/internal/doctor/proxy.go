package doctor

import (
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/errkind"
)

// mentionProxy rewrites the failure in r if the environment diverts the store's connections, which the
// clients' errors do not show. It changes nothing if the store has responded through the proxy.
func (t otherTarget) mentionProxy(r *Result, err error) {
	_, isEtcdResponse := errors.AsType[rpctypes.EtcdError](err)
	_, foundObstacle := r.problems[obstacle]
	if t.proxy == nil || isEtcdResponse || foundObstacle || stores.IsAPIResponse(err) {
		return
	}
	proxy := t.proxy()
	if proxy == "" {
		return
	}
	do := "add the store's host to NO_PROXY, or check that the proxy " + proxy + " is running and may connect to the store"
	// The client connects only to the proxy, so the advice on a refused connection or an unknown host
	// would blame the wrong server.
	if kind := stores.KindOf(err); kind != errkind.ConnectionRefused && kind != errkind.UnknownHost {
		do += ". If the proxy works: " + r.cause.do
	}
	why := r.cause.why + "; HTTPS_PROXY or HTTP_PROXY sends this connection through the proxy " + proxy
	*r = Result{Check: r.Check, Status: OK}
	r.fail(why, do)
}
