// Command mutants runs mutation tests: it makes one small change to the library at a time and
// expects a test to fail. A surviving mutant points to behavior that no test checks.
//
//	go run ./internal/testkit/mutants               all mutants
//	go run ./internal/testkit/mutants -run '\.go:'  mutants that need no server (takes minutes)
//	go run ./internal/testkit/mutants -run late     mutants whose name or location matches "late"
//
// The core and the rules are built once, with a run-time switch at every condition and statement
// (switches.go, sweep.go). Mutants of Lua, SQL and code that needs servers or processes are listed
// explicitly and built one at a time (listed.go). The source files are never modified; the go
// command is given an overlay.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
)

func main() {
	only := flag.String("run", "", "run only the mutants whose name or location matches this regular expression")
	flag.Parse()
	chosen, err := regexp.Compile(*only)
	if err == nil {
		err = run(chosen)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

// run returns an error if any chosen mutant survives.
func run(chosen *regexp.Regexp) error {
	scratch, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	tried, survivors := 0, 0
	for _, try := range []func(*regexp.Regexp, string) (int, int, error){sweep, tryListed} {
		n, survived, err := try(chosen, scratch)
		if err != nil {
			return err
		}
		tried, survivors = tried+n, survivors+survived
	}
	switch {
	case tried == 0:
		return fmt.Errorf("no mutant matches %q", chosen)
	case survivors > 0:
		return fmt.Errorf("%d of %d mutants survived: add a test, or explain in harmless.txt why none is needed", survivors, tried)
	}
	fmt.Println("all", tried, "mutants were killed or are harmless")
	return nil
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
