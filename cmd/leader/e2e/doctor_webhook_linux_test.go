package e2e

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/doctor"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// The API server quotes its own timeout, which the doctor must not take for throttling.
func TestDoctorNamesAWebhookThatTimesOut(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		failure := `"code": 500, "reason": "InternalError", "message": "failed calling webhook \"policy\": context deadline exceeded"`
		code := http.StatusInternalServerError
		if r.Method == http.MethodGet {
			failure = `"code": 404, "reason": "NotFound"`
			code = http.StatusNotFound
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		_, _ = fmt.Fprintf(w, `{"apiVersion": "v1", "kind": "Status", "status": "Failure", %s}`, failure)
	}))
	t.Cleanup(server.Close)
	store := kubernetesURL(t, fmt.Sprintf(kubeconfig, server.Listener.Addr(), "token"))
	var answer doctor.Answer
	isNamed := servertest.RepeatIfStalled(3, func() bool {
		diagnosis, _ := diagnoseWith(t, store)
		answer = diagnosis.Answer
		return strings.Contains(answer.Cause, `webhook "policy"`) && strings.Contains(answer.Do, "repair that webhook")
	})
	if !isNamed {
		t.Errorf("got the cause %q and the advice %q, want both to be about the webhook", answer.Cause, answer.Do)
	}
}

// The API server's error quotes its own refused connection to the webhook.
func TestDeadWebhookIsNotReportedAsADeadStore(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const webhook = `{"metadata": {"name": "policy"}, "webhooks": [{
		"name": "validate.policy.example", "admissionReviewVersions": ["v1"], "sideEffects": "None",
		"clientConfig": {"url": "https://127.0.0.1:1/"},
		"rules": [{"apiGroups": ["*"], "apiVersions": ["*"], "resources": ["leases"], "operations": ["CREATE", "UPDATE"]}]}]}`
	server := servertest.StartKubernetes(t)
	store := kubernetesURL(t, fmt.Sprintf(kubeconfig, server.Addr(), servertest.Admin))
	service := append([]string{"--key", "nightly", "--ttl", "10s"}, readLineCommand...)
	former := startRun(t, store, service...)
	former.awaitLog("leading")
	former.signal(syscall.SIGTERM)
	former.status()

	address := "https://" + server.Addr() + "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address, strings.NewReader(webhook))
	must.Succeed(t, err)
	request.Header.Set("Authorization", "Bearer "+servertest.Admin)
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	response, err := client.Do(request)
	must.Succeed(t, err)
	must.Succeed(t, response.Body.Close())
	if response.StatusCode != http.StatusCreated {
		t.Fatalf("creating the webhook: got %s, want 201", response.Status)
	}

	for _, args := range [][]string{{"doctor", "--key", "nightly"}, {"lock", "--key", "lock", "--wait", "5s", "--", "true"}} {
		var printed string
		await(t, "leader "+args[0]+" to report the webhook", func() bool {
			p := startOn(t, store, args...)
			p.status()
			printed = strings.Join(strings.Fields(p.stdout.String()+p.stderr.String()), " ")
			return strings.Contains(printed, "failed calling webhook")
		})
		if !strings.Contains(printed, "repair that webhook") || strings.Contains(printed, "start the store") {
			t.Errorf("leader %s printed\n%s\nwant advice on the webhook, and none on starting the store", args[0], printed)
		}
	}

	// This store keeps no list of candidates, so the status must not deny that one is running.
	startRun(t, store, service...).awaitLog("failed calling webhook")
	await(t, "the status to report no known candidate", func() bool {
		return strings.Contains(callOn(store, "status", "--key", "nightly").stdout, "no candidate is known")
	})
}
