package validate

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

const (
	podName   = "statefulset.kubernetes.io/pod-name"
	followYML = "../kubernetes/follow-leader.yaml"
)

// leading is the manifest's script, running for one term of one pod.
type leading struct {
	*child.Process
	output bytes.Buffer
}

// lead runs the script with a real kubectl.
func lead(t *testing.T, a *api, pod, term string) *leading {
	t.Helper()
	path := filepath.Dir(servertest.Program(t, "kubectl", "make setup-rest")) + ":" + os.Getenv("PATH")
	dir := t.TempDir()
	script := filepath.Join(dir, "script")
	m := manifest{followYML, read(t, followYML)}
	must.Succeed(t, os.WriteFile(script, []byte(of[*corev1.ConfigMap](m)[0].Data["follow-leader.sh"]), 0o600))
	l, cmd := new(leading), exec.Command("sh", script)
	cmd.Env = append(os.Environ(), "PATH="+path, "HOME="+dir, "KUBECONFIG="+a.config, "SERVICE=orders-leader", "POD_NAME="+pod, "LEADER_TERM="+term)
	cmd.Stdout, cmd.Stderr = &l.output, &l.output
	cmd.WaitDelay = await.Timeout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var err error
	l.Process, err = child.Start(cmd)
	must.Succeed(t, err)
	t.Cleanup(func() {
		l.crash()
		if t.Failed() {
			t.Logf("%s in term %s printed:\n%s", pod, term, l.output.String())
		}
	})
	return l
}

func (l *leading) crash() {
	if !l.HasEnded() { // otherwise its PID may have been reused
		_ = syscall.Kill(-l.Pid, syscall.SIGKILL) // the whole process group, as the guardian does
	}
	<-l.Ended
}

// orders starts a fake API server that holds the manifest's Service.
func orders(t *testing.T) *api {
	t.Helper()
	return serveAPI(t, of[*corev1.Service](manifest{followYML, read(t, followYML)})[0])
}

// A former leader must not change the Service, whether the later term was written before its read
// or between its read and its write. The cluster tests cannot stage that race, so this test uses a
// fake API server.
func TestFormerLeaderDoesNotChangeTheService(t *testing.T) {
	t.Parallel()
	later := func(service *corev1.Service) {
		service.Spec.Selector[podName], service.Annotations["leader-term"] = "orders-1", "9"
	}
	for name, prepare := range map[string]func(*api){
		"before":  func(a *api) { a.change(later) },
		"between": func(a *api) { a.beforePatch = later },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := orders(t)
			prepare(a)
			l := lead(t, a, "orders-0", "8")
			select {
			case <-l.Ended:
			case <-time.After(await.Timeout):
				t.Error("the script is still running in an earlier term, want it to exit")
			}
			if service := a.get(); service.Spec.Selector[podName] != "orders-1" || service.Annotations["leader-term"] != "9" {
				t.Errorf("got selector %v and annotations %v, want pod orders-1 in term 9", service.Spec.Selector, service.Annotations)
			}
		})
	}
}

// api is a fake API server that lets kubectl get and patch one Service. Like a real API server, it
// rejects a patch with a stale resource version.
type api struct {
	config string // path of the kubeconfig

	mu          sync.Mutex
	service     *corev1.Service
	beforePatch func(*corev1.Service) // runs once, between a client's get and patch
}

func serveAPI(t *testing.T, service *corev1.Service) *api {
	t.Helper()
	service = service.DeepCopy()
	service.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Service"}
	service.Namespace, service.ResourceVersion = "default", "1"
	a := &api{service: service, config: filepath.Join(t.TempDir(), "config")}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api", answer(metav1.APIVersions{TypeMeta: metav1.TypeMeta{Kind: "APIVersions"}, Versions: []string{"v1"}}))
	mux.HandleFunc("GET /apis", answer(metav1.APIGroupList{TypeMeta: metav1.TypeMeta{Kind: "APIGroupList", APIVersion: "v1"}, Groups: []metav1.APIGroup{}}))
	mux.HandleFunc("GET /api/v1", answer(metav1.APIResourceList{
		TypeMeta: metav1.TypeMeta{Kind: "APIResourceList", APIVersion: "v1"}, GroupVersion: "v1",
		APIResources: []metav1.APIResource{{Name: "services", SingularName: "service", Namespaced: true, Kind: "Service", Verbs: metav1.Verbs{"get", "patch"}}},
	}))
	mux.HandleFunc("GET /api/v1/namespaces/default/services/"+service.Name, func(w http.ResponseWriter, r *http.Request) { answer(a.get())(w, r) })
	mux.HandleFunc("PATCH /api/v1/namespaces/default/services/"+service.Name, a.patch)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	err := os.WriteFile(a.config, []byte(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"contexts": [{"name": "test", "context": {"cluster": "test"}}],
		"clusters": [{"name": "test", "cluster": {"server": "`+server.URL+`"}}]}`), 0o600)
	must.Succeed(t, err)
	return a
}

func answer(value any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(value)
	}
}

func (a *api) get() *corev1.Service {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.service.DeepCopy()
}

// change modifies the Service as another client would.
func (a *api) change(change func(*corev1.Service)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.changeLocked(change)
}

func (a *api) changeLocked(change func(*corev1.Service)) {
	change(a.service)
	version, _ := strconv.Atoi(a.service.ResourceVersion)
	a.service.ResourceVersion = strconv.Itoa(version + 1)
}

func (a *api) patch(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if before := a.beforePatch; before != nil {
		a.beforePatch = nil
		a.changeLocked(before)
	}
	var patch corev1.Service
	if err := json.NewDecoder(r.Body).Decode(&patch); err != nil || r.Header.Get("Content-Type") != "application/merge-patch+json" {
		http.Error(w, "no merge patch", http.StatusBadRequest)
		return
	}
	if patch.ResourceVersion != "" && patch.ResourceVersion != a.service.ResourceVersion {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusConflict)
		_ = json.NewEncoder(w).Encode(metav1.Status{TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}, Status: "Failure", Reason: metav1.StatusReasonConflict, Code: http.StatusConflict, Message: "it has been modified"})
		return
	}
	a.changeLocked(func(service *corev1.Service) {
		if service.Annotations == nil {
			service.Annotations = map[string]string{}
		}
		maps.Copy(service.Annotations, patch.Annotations)
		maps.Copy(service.Spec.Selector, patch.Spec.Selector)
	})
	answer(a.service)(w, r)
}
