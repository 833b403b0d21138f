package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// selection decides which mutants run.
type selection struct {
	pattern *regexp.Regexp
	changes *changes // nil selects unchanged code too
}

func newSelection(pattern, since string) (s selection, err error) {
	s.pattern, err = regexp.Compile(pattern)
	if err != nil || since == "" {
		return s, err
	}
	s.changes, err = changesSince(since)
	return s, err
}

func (s selection) hasSwitched(m switched) bool {
	return s.pattern.MatchString(m.place()+" "+m.name) && (s.changes == nil || s.changes.touch(m.file, m.span))
}

func (s selection) hasListed(m mutant) bool {
	if !s.pattern.MatchString(m.name) && !s.pattern.MatchString("lists/"+filepath.Base(m.list)) {
		return false
	}
	if s.changes == nil || s.changes.touch(m.list, wholeFile) && !strings.Contains(s.changes.oldLists, m.text) {
		return true
	}
	text, _ := os.ReadFile(m.file)
	for _, e := range edit.FindAllStringSubmatch(m.edits, -1) {
		// Also select a mutant if the source text that it replaces is no longer in the file, so
		// that running the mutant reports the outdated text.
		if at := quoteOf(e[1]).FindIndex(text); at == nil || s.changes.touch(m.file, span{at[0], at[1]}) {
			return true
		}
	}
	return false
}
