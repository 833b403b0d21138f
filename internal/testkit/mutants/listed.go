package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// mutant is one small, deliberate bug. Each mutant is a paragraph in a file under lists/:
//
//	a Redis replica reports the leader
//	in   internal/redisregister/swap.lua
//	from 'role:slave'
//	to   'role:nobody'
//	test redisstore F37
//
// "from" quotes source text that occurs exactly once in the file; a space matches any white space.
// A mutant may have several pairs of "from" and "to". "test" names a package and a pattern, and at
// least one matching test must fail. Flags for the tests may follow the pattern.
//
// A simulation has many checks, and a bug often fails several. A mutant that tests one check
// therefore names it in a last line, and survives unless the tests report that check:
//
//	test internal/testkit/simulation Simulate -world=muted -seeds=2000
//	by   the named successor is elected
//
// "by" quotes the check's message; " ... " matches any text within the line.
type mutant struct {
	name, file string
	edits      string // the "from" and "to" lines
	tests      suite
	list, text string // the file that lists the mutant, and its paragraph there
}

const listsDir = "internal/testkit/mutants/lists"

// suite selects the tests of a package whose names match a pattern.
type suite struct {
	pkg, pattern string
	flags        string // for the test binary, each as " -name=value"
	check        string // the text of the "by" line, or "" if any failure kills the mutant
}

func (s suite) String() string { return s.pkg + " " + s.pattern + s.flags }

// gap separates the parts of a "by" line.
const gap = " ... "

// hasReported reports whether the output of the failed tests contains the message of s.check.
func (s suite) hasReported(output string) bool {
	message := strings.ReplaceAll(regexp.QuoteMeta(s.check), regexp.QuoteMeta(gap), ".*")
	return regexp.MustCompile(message).MatchString(output)
}

var (
	edit      = regexp.MustCompile(`from (.+)\nto *(.*)\n`)
	paragraph = regexp.MustCompile(`^(.+)\nin +(.+)\n((?:` + edit.String() + `)+)test (\S+) (\S+)( -.+)?(?:\nby +(.+))?\s*$`)
)

// listed returns the mutants of all lists in the repository at root.
func listed(root string) (all []mutant, err error) {
	lists, _ := filepath.Glob(filepath.Join(root, listsDir, "*.txt")) // the pattern is valid
	for _, list := range lists {
		text, err := os.ReadFile(list)
		if err != nil {
			return nil, err
		}
		for _, lines := range strings.Split(string(text), "\n\n")[1:] { // the first paragraph describes the list
			found := paragraph.FindStringSubmatch(lines)
			if found == nil {
				return nil, fmt.Errorf("%s: malformed mutant, want a name followed by in, from, to, test and optional by lines:\n%s", list, lines)
			}
			tests := suite{pkg: found[6], pattern: found[7], flags: found[8], check: found[9]}
			all = append(all, mutant{found[1], found[2], found[3], tests, list, strings.TrimSpace(lines) + "\n"})
		}
	}
	return all, nil
}

// changed returns the text of the mutant's file with the edits applied.
func (m mutant) changed(root string) (string, error) {
	text, err := os.ReadFile(filepath.Join(root, m.file))
	if err != nil {
		return "", err
	}
	for _, e := range edit.FindAllStringSubmatch(m.edits, -1) {
		quote := quoteOf(e[1])
		if n := len(quote.FindAll(text, -1)); n != 1 {
			return "", fmt.Errorf("the quoted text occurs in %s %d times, want once; update it in internal/testkit/mutants/lists: %s", m.file, n, e[1])
		}
		text = quote.ReplaceAllLiteral(text, []byte(e[2]))
	}
	return string(text), nil
}

// quoteOf returns a pattern for the text of a "from" line.
func quoteOf(from string) *regexp.Regexp {
	return regexp.MustCompile(strings.Join(strings.Fields(regexp.QuoteMeta(from)), `\s+`))
}

// tryListed builds each selected mutant of the lists and runs its tests. It returns how many mutants
// it tried and how many survived. They run one at a time, because the compiler uses all cores, and
// a test with real processes could fail from the load.
func tryListed(selected selection, scratch string) (tried, survivors int, err error) {
	all, err := listed(".")
	if err != nil {
		return 0, 0, err
	}
	all = slices.DeleteFunc(all, func(m mutant) bool { return !selected.hasListed(m) })
	if len(all) > 0 {
		fmt.Printf("trying %d listed mutants; RUN=.go: omits them\n", len(all))
	}
	took, report := map[suite]time.Duration{}, newProgress(len(all))
	for _, m := range all {
		if took[m.tests] == 0 {
			start := time.Now()
			if output, failed := m.tests.run("", time.Hour); failed {
				return 0, 0, fmt.Errorf("%v fails without any mutant:\n%s", m.tests, output)
			}
			took[m.tests] = time.Since(start)
		}
		tried++
		limit := 30*time.Second + 3*took[m.tests]
		if m.tests.check != "" { // a timeout does not kill this mutant, so allow for a busy machine
			limit *= 10
		}
		by, err := m.killedBy(limit, scratch)
		if err != nil {
			by = err.Error()
			survivors++
		}
		fmt.Printf("%s: %s\n", m.name, by)
		report.advance()
	}
	return tried, survivors, nil
}

// killedBy returns the test that fails with the mutant, or an error if the mutant survives.
func (m mutant) killedBy(limit time.Duration, scratch string) (string, error) {
	changed, err := m.changed(".")
	if err != nil {
		return "", err
	}
	overlay, err := writeOverlay(map[string]string{m.file: changed}, scratch)
	if err != nil {
		return "", err
	}
	switch output, failed := m.tests.run(overlay, limit); {
	case strings.Contains(output, "[build failed]"):
		return "", fmt.Errorf("the mutant does not compile:\n%s", output)
	case !failed:
		return "", fmt.Errorf("SURVIVED %v", m.tests)
	case !m.tests.hasReported(output):
		return "", fmt.Errorf("SURVIVED the check %q, although %v failed for another reason", m.tests.check, m.tests)
	default:
		return m.tests.pkg + " " + cmp.Or(m.tests.check, firstFailure.FindString(output)), nil
	}
}

var firstFailure = regexp.MustCompile(`(?m)^(--- FAIL: \S+|panic: .*)`)

// run runs the tests, using the overlay file unless it is empty.
func (s suite) run(overlay string, limit time.Duration) (output string, failed bool) {
	args := []string{"test", "-vet=off", "-overlay=" + overlay, "-run=" + s.pattern, "-timeout=" + limit.String()}
	if s.check == "" { // otherwise continue, because another check may fail first
		args = append(args, "-failfast")
	}
	args = append(args, ".", "-args")
	for _, flag := range strings.Split(s.flags, " -")[1:] { // a value may contain spaces
		args = append(args, "-"+flag)
	}
	command := exec.Command("go", args...)
	command.Dir = s.pkg // the package may be in a separate module
	text, err := command.CombinedOutput()
	return string(text), err != nil
}
