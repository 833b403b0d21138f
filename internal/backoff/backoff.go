// Package backoff distinguishes the pause that a store adds after a brief term from an operator's.
package backoff

import (
	"strings"

	"example.com/leaderelection/contract"
)

// Suffix follows the leader's ID in the By field of such a pause. It is stored, so it must not change.
const Suffix = ", whose work ended at once"

// Is reports whether pause is a backoff, which ends automatically.
func Is(pause *contract.Pause) bool { return strings.HasSuffix(pause.By, Suffix) }
