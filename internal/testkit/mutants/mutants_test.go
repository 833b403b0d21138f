package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Listed mutants quote source text, which changes over time. This test finds a stale quote without
// running the mutants.
func TestEveryListedMutantApplies(t *testing.T) {
	all, err := listed("../../..")
	if err != nil || len(all) == 0 {
		t.Fatalf("listed() = %d mutants, %v; want at least one and no error", len(all), err)
	}
	seen := map[string]bool{}
	for _, m := range all {
		if seen[m.name] {
			t.Errorf("duplicate mutant name %q", m.name)
		}
		seen[m.name] = true
		original, _ := os.ReadFile(filepath.Join("../../..", m.file))
		if text, err := m.changed("../../.."); err != nil || text == string(original) {
			t.Errorf("mutant %q does not change %s (error: %v)", m.name, m.file, err)
		}
	}
}

// A renamed function leaves a stale line in harmless.txt. This test finds such a line without
// running the mutants.
func TestEveryHarmlessMutantExists(t *testing.T) {
	t.Chdir("../../..")
	all, err := findSwitched(swept)
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.SplitSeq(harmless, "\n") {
		if name == "" || name[0] == '#' || slices.ContainsFunc(all, func(m switched) bool { return m.name == name }) {
			continue
		}
		t.Errorf("harmless.txt lists a mutant that no longer exists: %s", name)
		for _, m := range all {
			if strings.HasPrefix(m.name, name) {
				t.Logf("%s has: %s", m.place(), m.name)
			}
		}
	}
}
