package doctor

import (
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/errkind"
)

// mentionProxy rewrites the failure in r to name the proxy, if HTTPS_PROXY or HTTP_PROXY sends the
// store's connections through one. The clients' errors do not mention that. mentionProxy changes
// nothing if the store has responded through the proxy, or if the request was never sent.
func (t otherTarget) mentionProxy(r *Result, err error) {
	_, isEtcdResponse := errors.AsType[rpctypes.EtcdError](err)
	_, foundObstacle := r.problems[obstacle]
	hasResponded := isEtcdResponse || foundObstacle || stores.IsAPIResponse(err)
	// If a kubeconfig's exec plugin fails to supply credentials, the request is never sent.
	isPluginFailure := errkind.CauseContains(err, "getting credentials")
	if t.proxy == nil || hasResponded || isPluginFailure {
		return
	}
	proxy := t.proxy()
	if proxy == "" {
		return
	}
	do := "add the store's host to NO_PROXY, or check that the proxy " + proxy + " is running and may connect to the store"
	switch stores.KindOf(err) {
	case errkind.ConnectionRefused, errkind.UnknownHost:
		// The client connects only to the proxy, so the usual advice would blame the wrong server.
	case errkind.UnknownCA, errkind.ServerName, errkind.ClientCertificate: // the proxy has connected
		do = r.cause.do + ". If the proxy " + proxy + " intercepts TLS, add the store's host to NO_PROXY instead"
	default:
		do += ". If the proxy works: " + r.cause.do
	}
	why := r.cause.why + "; HTTPS_PROXY or HTTP_PROXY sends this connection through the proxy " + proxy
	*r = Result{Check: r.Check, Status: OK}
	r.fail(why, do)
}
