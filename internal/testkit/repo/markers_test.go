package repo

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// markers are the lines around a passage that differs before and after the first release, in their
// order. scripts/release.sh deletes everything from the first to the second, and every line that
// equals the third. If the second is misspelled, it therefore deletes the rest of the page.
var markers = []string{"<!-- until it is published -->", "<!-- published:", "-->"}

// markerLike matches a line that is meant as a marker, or that the release would take for one.
var markerLike = regexp.MustCompile(`(?i)<!--.*publish|^\s*-->`)

// checkMarkers returns an error for the first marker that is malformed, out of order or missing.
func checkMarkers(page string) error {
	next := 0
	for i, line := range strings.Split(page, "\n") {
		line = strings.TrimSuffix(line, "\r") // in some checkouts on Windows
		endsPassage := next == len(markers)-1 && strings.Contains(line, "-->")
		switch {
		case line == markers[next]:
			next = (next + 1) % len(markers)
		case markerLike.MatchString(line) || endsPassage:
			return fmt.Errorf("line %d is %q, want the next marker to be exactly %q", i+1, line, markers[next])
		}
	}
	if next != 0 {
		return fmt.Errorf("the page ends without the marker %q", markers[next])
	}
	return nil
}

func TestReleaseMarkersAreWellFormed(t *testing.T) {
	t.Chdir(root)
	for _, page := range filesEndingIn(t, ".md") {
		if err := checkMarkers(textOf(t, page)); err != nil {
			t.Errorf("%s: %v", page, err)
		}
	}
	script := textOf(t, "scripts/release.sh")
	for _, marker := range markers {
		if !strings.Contains(script, "/^"+marker+"$/") {
			t.Errorf("scripts/release.sh does not look for the marker %q", marker)
		}
	}
}

func TestMalformedMarkersAreFound(t *testing.T) {
	const start = "<!-- until it is published -->\nbefore\n"
	for name, page := range map[string]string{
		"on one line":         start + "<!-- published: after -->\n",
		"no second marker":    start,
		"no last marker":      start + "<!-- published:\nafter\n",
		"no first marker":     "<!-- published:\nafter\n-->\n",
		"nested":              start + start + "<!-- published:\nafter\n-->\n",
		"indented":            start + " <!-- published:\nafter\n-->\n",
		"trailing space":      start + "<!-- published: \nafter\n-->\n",
		"closed after text":   start + "<!-- published:\nafter -->\n-->\n",
		"an ordinary comment": "<!--\nThe release would remove the end of this comment.\n-->\n",
	} {
		if checkMarkers(page) == nil {
			t.Errorf("%s: got no error for %q, want one", name, page)
		}
	}
}
