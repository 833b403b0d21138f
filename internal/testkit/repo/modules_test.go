package repo

import (
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

// modules returns the directories of one of the sets that scripts/modules.sh defines.
func modules(t *testing.T, set string) []string {
	t.Helper()
	textOf(t, "scripts/modules.sh") // the test cache tracks only the files that the test itself reads
	textOf(t, "scripts/release.sh")
	directories := strings.Fields(string(must.Run(t, exec.Command("sh", "scripts/modules.sh", set))))
	if len(directories) < 5 {
		t.Fatalf("the set %q has only the modules %q, want at least 5", set, directories)
	}
	return directories
}

// Dependabot must watch every module, but must not raise the minimum versions of a library unless
// they are vulnerable.
func TestDependabotCoversEveryModule(t *testing.T) {
	t.Chdir(root)
	var securityOnly, updated []string
	for entry := range strings.SplitSeq(textOf(t, ".github/dependabot.yml"), "- package-ecosystem: ") {
		if !strings.HasPrefix(entry, "gomod\n") {
			continue
		}
		list := &updated
		if strings.Contains(entry, "open-pull-requests-limit: 0\n") {
			list = &securityOnly
		}
		for _, directory := range all(entry, `(?m)^ +- (/\S*)$`) {
			*list = append(*list, path.Join(".", directory))
		}
	}
	libraries := slices.DeleteFunc(modules(t, "published"), func(module string) bool { return module == "cmd/leader" })
	expectSame(t, securityOnly, libraries, "dependabot.yml has a library", "scripts/release.sh publishes the library")
	expectSame(t, slices.Concat(securityOnly, updated), modules(t, "all"), "dependabot.yml lists", "the repository has the module")
}

// Any difference makes the tests compile large dependencies, such as client-go, a second time.
func TestAlignedModulesRequireTheSameVersions(t *testing.T) {
	t.Chdir(root)
	type requirement struct{ module, version string }
	first := map[string]requirement{}
	line := regexp.MustCompile(`(?m)^(?:require |\t)(\S+) (v\d\S*)`)
	for _, module := range modules(t, "aligned") {
		for _, match := range line.FindAllStringSubmatch(textOf(t, path.Join(module, "go.mod")), -1) {
			dependency, version := match[1], match[2]
			if other, found := first[dependency]; !found {
				first[dependency] = requirement{module, version}
			} else if other.version != version {
				t.Errorf("%s requires %s %s, but %s requires %s: run make tidy", module, dependency, version, other.module, other.version)
			}
		}
	}
	if _, found := first["k8s.io/client-go"]; !found {
		t.Errorf("found %d requirements, but not k8s.io/client-go", len(first))
	}
}
