// Command mutants breaks the library on purpose, in one small way after another, and expects
// tests to fail. A mutant that survives is a promise that nothing checks.
//
//	go run ./internal/proof/mutants               all of them
//	go run ./internal/proof/mutants -run '\.go:'  those that need no server, in minutes
//	go run ./internal/proof/mutants -run late     those whose name or place matches "late"
//
// The core and the rules get a switch at each condition and statement, all in one build (switches.go,
// sweep.go). Lua, SQL and what needs servers or processes have lists, with a build for each mutant (listed.go).
// The files are left alone: the go command is given others in their place.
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
	only := flag.String("run", "", "only the mutants whose name or place matches this regular expression")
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

// run returns an error unless every mutant is noticed.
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
		return fmt.Errorf("nobody has noticed %d of %d: write a test, or say in harmless.txt why none is needed", survivors, tried)
	}
	fmt.Println("all", tried, "are noticed, or harmless")
	return nil
}

// writeOverlay returns the file that has the go command take these texts for those of the files.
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
