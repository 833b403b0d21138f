// Command mutants runs mutation tests: it makes one small change to the library at a time and
// expects a test to fail. A surviving mutant points to behavior that no test checks.
//
//	make mutants SINCE=main           the mutants of the functions that differ from main
//	make mutants SINCE=main RUN=.go:  only those of them that need no server
//	make mutants RUN=late             the mutants whose name or location matches "late"
//	make mutants RUN=lists/           the listed mutants, some of which need root or etcd
//	make mutants                      all mutants (takes hours)
//
// SINCE compares the working tree with a commit, ignoring comments (changes.go). It also selects
// listed mutants that are new, and those that edit a changed file that is not Go code. It does not
// select the callers of a changed function, or the users of a changed constant.
//
// Most mutants are generated (switches.go). The packages that sweep.go names are built once, with a
// run-time switch at every condition and statement, and in package register also at every operand
// of max and min. The listed mutants are those of Lua, SQL and code that needs servers or
// processes, and those that test the checks of the simulations. They are written out in the
// directory lists, and built one at a time (listed.go). The source files are never modified; the go
// command is given an overlay.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

func main() {
	pattern := flag.String("run", "", "run only the mutants whose name or location matches this regular expression")
	since := flag.String("since", "", "run only the mutants of functions that have changed since this commit")
	flag.Parse()
	selected, err := newSelection(*pattern, *since)
	if err == nil {
		err = run(selected)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

// run returns an error if any selected mutant survives.
func run(selected selection) error {
	scratch, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	start, tried, survivors := time.Now(), 0, 0
	for _, try := range []func(selection, string) (int, int, error){sweep, tryListed} {
		n, survived, err := try(selected, scratch)
		if err != nil {
			return err
		}
		tried, survivors = tried+n, survivors+survived
	}
	switch {
	case tried == 0 && selected.changes == nil:
		return fmt.Errorf("no mutant matches %q", selected.pattern)
	case tried == 0 && selected.pattern.String() != "":
		return fmt.Errorf("no mutant of a changed function matches %q", selected.pattern)
	case tried == 0:
		fmt.Println("no function that has mutants has changed")
	case survivors > 0:
		return fmt.Errorf("%d of %d mutants survived: add a test, or explain in harmless.txt why none is needed", survivors, tried)
	default:
		fmt.Printf("all %d mutants were killed or are harmless (%v)\n", tried, time.Since(start).Round(time.Second))
	}
	return nil
}

// outputOf runs a program and returns its standard output.
func outputOf(program string, args ...string) (string, error) {
	var stderr strings.Builder
	command := exec.Command(program, args...)
	command.Stderr = &stderr
	output, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", program, args[0], err, strings.TrimSpace(stderr.String()))
	}
	return string(output), nil
}

// writeOverlay writes a file for the go command's -overlay flag that replaces each file in texts
// with the given text, and returns its path.
func writeOverlay(texts map[string]string, scratch string) (string, error) {
	replace := map[string]string{}
	for file, text := range texts {
		original, err := filepath.Abs(file)
		if err != nil {
			return "", err
		}
		replace[original] = filepath.Join(scratch, fmt.Sprint(len(replace), filepath.Base(file)))
		if err := os.WriteFile(replace[original], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(scratch, "overlay.json")
	return overlay, os.WriteFile(overlay, list, 0o600)
}
