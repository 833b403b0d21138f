// Package backoff distinguishes two kinds of pauses of an election. An operator requests one kind.
// The store adds the other kind, a backoff, when a leader's work ends right after it has started,
// so that the work is not restarted in a tight loop.
package backoff

import (
	"strings"

	"example.com/leaderelection/contract"
)

// Suffix marks a pause as a backoff. The By field of a pause normally names who requested it. For a
// backoff, it holds the leader's ID followed by Suffix. The text is stored, so it must not change.
const Suffix = ", whose work ended at once"

// Is reports whether pause is a backoff, which ends automatically.
func Is(pause *contract.Pause) bool { return strings.HasSuffix(pause.By, Suffix) }
