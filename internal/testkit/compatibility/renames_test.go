package compatibility

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A rename is a pair of names without their packages or types. It covers every place where apidiff
// meets the name, such as the types that embed a renamed field and the methods that use a renamed
// type.
type rename struct{ old, new string }

var (
	tableRow = regexp.MustCompile("(?m)^  \\| (`.*`) \\| (`.*`) \\|$")
	lastName = regexp.MustCompile("(\\w+)`")
)

// listedRenames returns the renames in the tables of the upgrade steps after a release. A row has
// old names on the left, and as many new names on the right.
func listedRenames(changelog, release string) (renames []rename) {
	for _, row := range tableRow.FindAllStringSubmatch(upgradeSteps(changelog, release), -1) {
		from, to := lastName.FindAllStringSubmatch(row[1], -1), lastName.FindAllStringSubmatch(row[2], -1)
		for i := range min(len(from), len(to)) {
			renames = append(renames, rename{from[i][1], to[i][1]})
		}
	}
	return renames
}

// isListedRename reports whether the renames explain a line of apidiff's output.
func isListedRename(change string, renames []rename) bool {
	qualified := changedName(change, "")
	name := qualified[strings.LastIndex(qualified, ".")+1:]
	_, what, _ := strings.Cut(change, ": ")
	switch what {
	case "removed":
		return slices.ContainsFunc(renames, func(r rename) bool { return r.old == name })
	case "added":
		return slices.ContainsFunc(renames, func(r rename) bool { return r.new == name })
	}
	was, is, _ := strings.Cut(strings.TrimPrefix(what, "changed from "), " to ")
	for _, r := range renames {
		was = regexp.MustCompile(`\b`+r.old+`\b`).ReplaceAllString(was, r.new)
	}
	return was == is
}

func TestTableExplainsOnlyItsRenames(t *testing.T) {
	changelog := strings.ReplaceAll(`
### Upgrade steps

- Rename these:

  | old | new |
  |---|---|
  | 'a.Old', 'T.Before' | 'New', 'After' |
`, "'", "`")
	renames := listedRenames(changelog, "v1.0.0")
	for change, want := range map[string]bool{
		"- ./a.Old: removed":                               true,
		"- ./a.(*T).Before, method set of *U: removed":     true,
		"- ./a.T.After: added":                             true,
		"- ./a.F: changed from func(a.Old) to func(a.New)": true,
		"- ./a.F: changed from func(a.Old) to func(int)":   false,
		"- ./a.Old: changed from int to string":            false,
		"- ./a.Older: removed":                             false,
		"- ./a.New: removed":                               false,
		"- ./a.Old: old is comparable, new is not":         false,
	} {
		if got := isListedRename(change, renames); got != want {
			t.Errorf("%q: got %t, want %t", change, got, want)
		}
	}
}
