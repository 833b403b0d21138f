package main

import (
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The code that a mutant changes changes, too. That a mutant can't be made any more
// shows here already, and not only when all of them are run.
func TestEveryMutantCanBeMade(t *testing.T) {
	all, err := listed("../../..")
	if err != nil || len(all) == 0 {
		t.Fatalf("%d are listed: %v", len(all), err)
	}
	named := map[string]bool{}
	for _, m := range all {
		if named[m.name] {
			t.Errorf("two are named %q", m.name)
		}
		named[m.name] = true
		original, _ := os.ReadFile(filepath.Join("../../..", m.file))
		if text, err := m.changed("../../.."); err != nil || text == string(original) {
			t.Errorf("%s: %s is as it was (%v)", m.name, m.file, err)
		}
	}
}
