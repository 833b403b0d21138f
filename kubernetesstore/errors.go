package kubernetesstore

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/dialerr"
)

// settling is how long a new API server may refuse everybody: it has to read the roles first.
const settling = 5 * time.Second

// byTLS is client-go. A kubeconfig has the same names as its flags.
var byTLS = dialerr.Client{
	Store:       "Kubernetes",
	CAs:         "certificate-authority in the kubeconfig",
	Name:        "tls-server-name in the kubeconfig",
	Certificate: "client-certificate and client-key in the kubeconfig",
	Plaintext:   "write http:// for the server in the kubeconfig",
}

// explain finds what retrying can't mend (F18): what Kubernetes goes on to refuse. After any other
// error the outcome is unknown.
func (k *kubernetes) explain(call, key string, err error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil {
		delete(k.refused, call+key)
		return nil
	}
	if cause, isForeign := errors.StatusCause(err, meta.CauseTypeUnexpectedServerResponse); isForeign && errors.IsBadRequest(err) {
		err = byTLS.Explain(fmt.Errorf("%w: %s", err, cause.Message)) // a port for TLS says what it is
	} else if errors.ReasonForError(err) == meta.StatusReasonUnknown { // else Kubernetes may speak of certificates elsewhere
		err = byTLS.Explain(err)
	}
	unknown := fmt.Errorf("kubernetes: election %q: %w", key, err)
	if _, isTLS := err.(*contract.ConfigurationError); isTLS { //nolint:errorlint // made here
		return unknown
	}
	mistake := &contract.ConfigurationError{Err: err}
	switch name := LeaseName(key); {
	case errors.IsForbidden(err) && strings.Contains(err.Error(), "being terminated"):
		mistake.Problem = fmt.Sprintf("the namespace of the Lease %q is being deleted", name)
		mistake.Remedy = "create it again once it is gone, or choose another"
	case errors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota"):
		mistake.Problem = fmt.Sprintf("the namespace has no room for the Lease %q: its quota is used up", name)
		mistake.Remedy = "raise the quota, or delete what nobody uses"
	case errors.IsForbidden(err) && !strings.Contains(err.Error(), " cannot "): // as a role is told
		mistake.Problem = fmt.Sprintf("a rule of the cluster forbids the Lease %q", name)
		mistake.Remedy = "see which one, and have it let the Lease through"
	case errors.IsForbidden(err):
		mistake.Problem = fmt.Sprintf("this program's role lacks a permission for the Lease %q", name)
		mistake.Remedy = "grant it get, update and watch, and create the Lease or grant that too, as in deploy/kubernetes/lease.yaml"
	case errors.IsUnauthorized(err):
		mistake.Problem = "Kubernetes does not know who this program is"
		mistake.Remedy = "give its pod a ServiceAccount and its token, or set credentials in the client's Config"
	case errors.IsNotFound(err):
		mistake.Problem = fmt.Sprintf("there is no place for the Lease %q", name)
		mistake.Remedy = "create its namespace, or choose another"
	case errors.IsInvalid(err), errors.IsBadRequest(err):
		mistake.Problem = fmt.Sprintf("Kubernetes refuses the Lease %q", name)
		mistake.Remedy = "see why, and use other names"
	default:
		return unknown
	}
	if k.refused[call+key].IsZero() {
		k.refused[call+key] = time.Now()
	}
	if time.Since(k.refused[call+key]) < settling {
		return unknown
	}
	return mistake
}

func unreadable(key string, err error) error {
	return &contract.ConfigurationError{
		Problem: fmt.Sprintf("the annotation %s of the Lease %q does not hold the record of an election", annotation, LeaseName(key)),
		Remedy:  "remove it, after a LockTTL without any candidate", Err: err,
	}
}
