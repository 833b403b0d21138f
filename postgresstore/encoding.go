package postgresstore

import (
	"regexp"

	"example.com/leaderelection/contract"
)

var nonASCII = regexp.MustCompile(`[[:^ascii:]]`)

// isEncodingError reports whether a statement had text that the database's encoding cannot hold.
func isEncodingError(err error) bool {
	code := sqlState(err)
	return code == invalidBytes || code == untranslatable
}

// withASCIIResult returns a copy of outcome whose result is valid in every encoding.
func withASCIIResult(outcome *contract.Outcome) *contract.Outcome {
	if outcome == nil {
		return nil
	}
	plain := *outcome
	plain.Result = nonASCII.ReplaceAllString(plain.Result, "?")
	return &plain
}
