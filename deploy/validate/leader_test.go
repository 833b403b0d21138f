package validate

import (
	"debug/elf"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/servertest"
)

var buildLeader = sync.OnceValues(func() (path string, err error) {
	path, err = filepath.Abs("../../.bin/validate/leader")
	if err != nil {
		return "", err
	}
	cmd := exec.Command("go", "build", "-o", path, ".") // same flags as make build, to reuse the build cache
	cmd.Dir, cmd.Env = "../../cmd/leader", append(cmd.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	return path, nil
})

// leader returns the path of a static binary like the image's, except that it is not stripped.
func leader(t *testing.T) (path string) {
	t.Helper()
	path, err := buildLeader()
	must.Succeed(t, err)
	return path
}

// text returns a file's contents.
func text(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must.Succeed(t, err)
	return string(content)
}

// leader must start with each manifest's arguments and answer its probes. There is no Redis, so no
// command is started.
func TestLeaderUnderstandsTheArgumentsOfManifests(t *testing.T) {
	found := 0
	for _, w := range allWorkloads(t) {
		for _, c := range w.pod.Spec.InitContainers {
			found++
			t.Run(w.name, func(t *testing.T) { answersProbes(t, c) })
		}
	}
	if found == 0 {
		t.Error("no manifest has a leader")
	}
}

func answersProbes(t *testing.T, c corev1.Container) {
	server := servertest.New(t)
	address := server.Addr()
	args := slices.Clone(c.Args)
	for i, arg := range args {
		args[i] = strings.ReplaceAll(arg, "$(POD_NAME)", "pod-0")
	}
	at := slices.Index(args, "--listen")
	if at < 0 || args[at+1] != ":4040" {
		t.Fatalf("probes don't get there: %q", args)
	}
	args[at+1] = address
	answers := func(probe *corev1.Probe, status int) bool {
		response, err := http.Get("http://" + address + probe.HTTPGet.Path)
		if err != nil {
			return false
		}
		_ = response.Body.Close()
		return response.StatusCode == status
	}
	program := leader(t)
	server.Command = func() *exec.Cmd {
		cmd := exec.Command(program, args...)
		cmd.Env = []string{"PATH=/usr/bin:/bin", "REDIS_URL=redis://127.0.0.1:1"}
		return cmd
	}
	server.IsReady = func() bool {
		return answers(c.LivenessProbe, http.StatusOK) && answers(c.ReadinessProbe, http.StatusServiceUnavailable)
	}
	defer server.Kill()
	server.Start()
}

func TestImages(t *testing.T) {
	stages := strings.Split(text(t, "../../Dockerfile"), "\nFROM ")[1:]
	if needed := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(text(t, "../../go.mod"))[1]; !strings.HasPrefix(stages[0], "golang:"+needed) {
		t.Errorf("it is built in another Go than the %s of go.mod:\n%s", needed, stages[0])
	}
	// Kubernetes' runAsNonRoot needs a numeric user, and a shell would not forward signals.
	endsWell := regexp.MustCompile(`\nUSER [1-9]\d*:[1-9]\d*\nENTRYPOINT \["/?leader"\]\s*(#.*\s*)*$`)
	for _, stage := range stages[1:] {
		if !endsWell.MatchString(stage) {
			t.Errorf("it runs as root, or by a shell:\n%s", stage)
		}
	}
	if !strings.Contains(stages[0], `CGO_ENABLED=0 go build -C cmd/leader `) {
		t.Errorf("leader is not built as the next test builds it:\n%s", stages[0])
	}
}

// The scratch image has no C library or other files that the binary could depend on.
func TestImageNeedsNothingButItsBinary(t *testing.T) {
	program := leader(t)
	if file, err := elf.Open(program); err == nil { // not on macOS
		defer func() { _ = file.Close() }()
		for _, part := range file.Progs {
			if part.Type == elf.PT_INTERP {
				t.Error("it is linked dynamically")
			}
		}
	}
	if out, err := exec.Command(program, "version").CombinedOutput(); err != nil || !strings.HasPrefix(string(out), "leader ") {
		t.Errorf("%v: %s", err, out)
	}
}
