package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// line is one entry of the timeline.
type line struct {
	at        time.Duration
	who, what string
}

// firstLine returns the first line of an error, without a panic's stack, which differs between
// runs.
func firstLine(err error) string {
	if err == nil {
		return ""
	}
	first, _, _ := strings.Cut(err.Error(), "\n")
	return first
}

// inOrder formats the timeline. Entries at the same instant are sorted by text, because their order
// depends only on goroutine scheduling and a seed should always give the same timeline.
func inOrder(story []line) []string {
	slices.SortStableFunc(story, func(a, b line) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.who, b.who), cmp.Compare(a.what, b.what))
	})
	text := make([]string, len(story))
	for i, l := range story {
		text[i] = fmt.Sprintf("%10.4fs  %-6s %s", l.at.Seconds(), l.who, l.what)
	}
	return text
}
