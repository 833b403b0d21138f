package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

const (
	first  = "func first(n *int) {\n\t*n = 1\n}\n"
	second = "func second(n *int) {\n\t*n = 2\n}\n"
	list   = "# Mutants.\n\nof first\nin   p/a.go\nfrom *n = 1\nto\ntest p .\n\nof the script\nin   p/s.lua\nfrom one\nto   two\ntest p .\n"
)

func TestSinceSelectsTheMutantsOfChangedCode(t *testing.T) {
	const header = "package p\n\n"
	for name, test := range map[string]struct {
		files   map[string]string
		pattern string
		want    []string // the functions of the switched mutants, and the names of the listed ones
	}{
		"no change":           {},
		"a changed function":  {files: map[string]string{"p/a.go": header + first + strings.Replace(second, "2", "3", 1)}, want: []string{"second"}},
		"a comment":           {files: map[string]string{"p/a.go": header + strings.Replace(first, "1", "1 // why", 1) + second}},
		"a moved function":    {files: map[string]string{"p/a.go": header + first, "p/b.go": header + second}},
		"an untracked file":   {files: map[string]string{"p/b.go": header + "func third(n *int) { *n++ }\n"}, want: []string{"third"}},
		"a listed function":   {files: map[string]string{"p/a.go": header + strings.Replace(first, "int", "uint", 1) + second}, want: []string{"first", "of first"}},
		"a pattern":           {files: map[string]string{"p/a.go": header + strings.Replace(first, "int", "uint", 1) + second}, pattern: ".go:", want: []string{"first"}},
		"a pattern for lists": {files: map[string]string{"p/a.go": header + strings.Replace(first, "int", "uint", 1) + second}, pattern: "lists/", want: []string{"of first"}},
		"a script":            {files: map[string]string{"p/s.lua": "one more"}, want: []string{"of the script"}},
		"a new listed mutant": {files: map[string]string{listsDir + "/p.txt": list + "\nnew\nin   p/a.go\nfrom *n = 2\nto\ntest p .\n"}, want: []string{"new"}},
	} {
		t.Run(name, func(t *testing.T) {
			commitInNewRepository(t, map[string]string{"p/a.go": header + first + second, "p/s.lua": "one", listsDir + "/p.txt": list})
			writeFiles(t, test.files)
			if got := selectedSince(t, "HEAD", test.pattern); !slices.Equal(got, test.want) {
				t.Errorf("selected %q, want %q", got, test.want)
			}
		})
	}
}

func TestSinceNamesAnUnknownCommit(t *testing.T) {
	commitInNewRepository(t, map[string]string{"p/s.lua": "one"})
	if _, err := newSelection("", "mian"); err == nil || !strings.Contains(err.Error(), `"mian"`) {
		t.Errorf("newSelection = %v, want an error that names the commit", err)
	}
}

func selectedSince(t *testing.T, since, pattern string) (names []string) {
	t.Helper()
	selected, err := newSelection(pattern, since)
	must.Succeed(t, err)
	switches, err := findSwitched([]string{"p"})
	must.Succeed(t, err)
	for _, m := range switches {
		if function, _, _ := strings.Cut(m.name, ":"); selected.hasSwitched(m) {
			names = append(names, function)
		}
	}
	mutants, err := listed(".")
	must.Succeed(t, err)
	for _, m := range mutants {
		if selected.hasListed(m) {
			names = append(names, m.name)
		}
	}
	return names
}

// commitInNewRepository makes a temporary repository with the files the working directory.
func commitInNewRepository(t *testing.T, files map[string]string) {
	t.Helper()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	for _, name := range []string{"GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE"} { // set in a hook
		t.Setenv(name, "") // restores the variable after the test
		must.Succeed(t, os.Unsetenv(name))
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Chdir(t.TempDir())
	writeFiles(t, files)
	for _, args := range []string{"init", "add .", "-c user.name=Somebody -c user.email=somebody@example.com commit --message Start"} {
		_, err := git(strings.Fields(args)...)
		must.Succeed(t, err)
	}
}

func writeFiles(t *testing.T, files map[string]string) {
	t.Helper()
	for file, text := range files {
		must.Succeed(t, os.MkdirAll(filepath.Dir(file), 0o755))
		must.Succeed(t, os.WriteFile(file, []byte(text), 0o644))
	}
}
