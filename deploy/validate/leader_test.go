package validate

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

var buildLeader = sync.OnceValues(func() (path string, err error) {
	path, err = filepath.Abs("../../.bin/validate/leader")
	if err != nil {
		return "", err
	}
	cmd := testenv.Tool("go", "build", "-o", path, ".") // same flags as make build, to reuse the build cache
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
func text(t testing.TB, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must.Succeed(t, err)
	return string(content)
}

func TestImages(t *testing.T) {
	stages := strings.Split(text(t, "../../Dockerfile"), "\nFROM ")[1:]
	if needed := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(text(t, "../../go.mod"))[1]; !strings.HasPrefix(stages[0], "--platform=$BUILDPLATFORM golang:"+needed) {
		t.Errorf("the build stage does not use Go %s, as go.mod does:\n%s", needed, stages[0])
	}
	// Kubernetes' runAsNonRoot needs a numeric user, and a shell would not forward signals.
	endsWell := regexp.MustCompile(`\nUSER [1-9]\d*:[1-9]\d*\nENTRYPOINT \["/?leader"\]\s*(#.*\s*)*$`)
	for _, stage := range stages[1:] {
		if !endsWell.MatchString(stage) {
			t.Errorf("the image runs as root or through a shell:\n%s", stage)
		}
	}
	if !strings.Contains(stages[0], `CGO_ENABLED=0 go build -C cmd/leader `) {
		t.Errorf("leader is not built as a static binary, which the scratch image needs:\n%s", stages[0])
	}
}
