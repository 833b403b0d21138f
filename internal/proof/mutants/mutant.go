package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// mutant is one small bug.
type mutant struct {
	name  string
	edits []edit
	tests []suite // of which one must fail
}

// edit is a change to a file: old, which is there once, becomes new.
type edit struct{ file, old, new string }

// suite is the tests of a package whose names match a pattern.
type suite struct{ pkg, pattern string }

// in is edits of one file: what is there, and what takes its place, by turns.
func in(file string, texts ...string) []edit {
	var edits []edit
	for i := 0; i < len(texts); i += 2 {
		edits = append(edits, edit{file, texts[i], texts[i+1]})
	}
	return edits
}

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
	return slices.Concat(redisMutants, jobMutants, crashMutants, guardianMutants, attendMutants, etcdMutants, mysqlMutants)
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

// tryListed builds each chosen mutant of the lists, and runs its tests. It returns how many there were, and survived.
func tryListed(chosen *regexp.Regexp, scratch string) (tried, survivors int, err error) {
	took := map[suite]time.Duration{}
	for _, m := range mutants() {
		if !chosen.MatchString(m.name) {
			continue
		}
		for _, s := range m.tests {
			if took[s] > 0 {
				continue
			}
			began := time.Now()
			if output, failed := s.run("", time.Hour); failed {
				return 0, 0, fmt.Errorf("the library as it is fails %v:\n%s", s, output)
			}
			took[s] = time.Since(began)
		}
		tried++
		by, err := m.noticedBy(took, scratch)
		switch {
		case err != nil:
			by = err.Error()
			survivors++
		case by == "":
			by = "NOBODY"
			survivors++
		}
		fmt.Printf("%s: %s\n", m.name, by)
	}
	return tried, survivors, nil
}

// noticedBy returns what fails with the mutant, "" if nothing does. took is how long the suites take without.
func (m mutant) noticedBy(took map[suite]time.Duration, scratch string) (string, error) {
	changed, err := m.changed(".")
	if err != nil {
		return "", err
	}
	overlay, err := writeOverlay(changed, scratch)
	if err != nil {
		return "", err
	}
	for _, s := range m.tests {
		output, failed := s.run(overlay, 30*time.Second+3*took[s])
		switch {
		case strings.Contains(output, "[build failed]"):
			return "", fmt.Errorf("it does not compile:\n%s", output)
		case failed:
			return fmt.Sprintf("%s %s", s.pkg, firstFailure.FindString(output)), nil
		}
	}
	return "", nil
}

var firstFailure = regexp.MustCompile(`(?m)^(--- FAIL: \S+|panic: .*)`)

// run runs the tests, with the files of an overlay if there is one.
func (s suite) run(overlay string, limit time.Duration) (output string, failed bool) {
	command := exec.Command("go", "test", "-vet=off", "-overlay="+overlay, "-run="+s.pattern, "-failfast", "-timeout="+limit.String(), ".")
	command.Dir = s.pkg // which may be in a module of its own
	text, err := command.CombinedOutput()
	return string(text), err != nil
}
