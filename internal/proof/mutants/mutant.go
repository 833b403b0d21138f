package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// mutant is one small bug.
type mutant struct {
	name  string
	edits []edit
	tests []suite // of which one must fail; none: the simulation must
}

// edit is a change to a file: old, which is there once, becomes new.
type edit struct{ file, old, new string }

// suite is the tests of a package whose names match a pattern.
type suite struct{ pkg, pattern string }

// simulation is 3,000 seeds of it.
var simulation = suite{"./internal/proof/simulation", "^TestSimulate$"}

func (m mutant) suites() []suite {
	if len(m.tests) == 0 {
		return []suite{simulation}
	}
	return m.tests
}

// in is edits of one file: what is there, and what takes its place, by turns.
func in(file string, texts ...string) []edit {
	var edits []edit
	for i := 0; i < len(texts); i += 2 {
		edits = append(edits, edit{file, texts[i], texts[i+1]})
	}
	return edits
}

// core is the tests of the root package, rules those of the rules. They take no time.
var (
	core  = []suite{{".", "^Test"}}
	rules = []suite{{"./register", "^Test"}, {"./memstore", "^Test"}, {"./internal/proof/simulation/model", "^Test"}}
)

// redis is tests of redisstore, which start servers.
func redis(pattern string) []suite { return []suite{{"./redisstore", pattern}} }

// answers is tests of what is made of Redis' answers.
func answers(pattern string) []suite { return []suite{{"./internal/redisregister", pattern}} }

// mysql is tests of mysqlstore, which start servers.
func mysql(pattern string) []suite { return []suite{{"./mysqlstore", pattern}} }

// leader is tests of the command line, which start processes.
func leader(pattern string) []suite { return []suite{{"./cmd/leader", pattern}} }

// guardian is tests of what ends the commands of leader run.
func guardian(pattern string) []suite { return []suite{{"./cmd/leader/internal/guardian", pattern}} }

// mutants returns all of them.
func mutants() []mutant {
	return slices.Concat(ruleMutants, steeringMutants, redisMutants, timeMutants, bidMutants, endMutants, followerMutants, jobMutants, crashMutants, guardianMutants, attendMutants, etcdMutants, mysqlMutants)
}

// changed returns the text of each file that the mutant changes, as it becomes.
func (m mutant) changed(root string) (map[string]string, error) {
	texts := map[string]string{}
	for _, e := range m.edits {
		text, begun := texts[e.file]
		if !begun {
			original, err := os.ReadFile(filepath.Join(root, e.file))
			if err != nil {
				return nil, err
			}
			text = string(original)
		}
		if n := strings.Count(text, e.old); n != 1 {
			return nil, fmt.Errorf("it quotes what %s has %d times, not once; mend the quote in internal/proof/mutants: %q", e.file, n, e.old)
		}
		texts[e.file] = strings.Replace(text, e.old, e.new, 1)
	}
	return texts, nil
}
