package dialerr

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"example.com/leaderelection/contract"
)

// ExplainAttempts uses the explain function to classify err, which may combine the errors of
// several connection attempts. For example, pgx tries each address with and without TLS, and
// reports all the failures together.
//
// A single failed attempt does not establish the cause. ExplainAttempts therefore returns a
// [*contract.ConfigurationError] only if explain returns one for every attempt that is relevant
// (see relevantAttempts).
func ExplainAttempts(err error, explain func(error) error) error {
	attempts := relevantAttempts(attemptsIn(err))
	if len(attempts) == 0 {
		return explain(err)
	}
	var first *contract.ConfigurationError
	for _, attempt := range slices.Backward(attempts) {
		explained := explain(attempt)
		if !errors.As(explained, &first) {
			if !errors.Is(attempt, explained) { // explain added a hint to the error
				return explained
			}
			return err
		}
	}
	return &contract.ConfigurationError{Problem: first.Problem, Remedy: first.Remedy, Err: err}
}

// attemptPrefix matches the start of an attempt's error, such as "127.0.0.1:5432 (localhost): ".
var attemptPrefix = regexp.MustCompile(`^\S+ \(\S+\): `)

// attemptsIn returns the errors of the connection attempts that err lists, or nil if it lists none.
func attemptsIn(err error) []error {
	switch wrapper := err.(type) { //nolint:errorlint // it walks the tree itself
	case interface{ Unwrap() error }:
		return attemptsIn(wrapper.Unwrap())
	case interface{ Unwrap() []error }:
		var attempts []error
		for _, inner := range wrapper.Unwrap() {
			if attemptPrefix.MatchString(inner.Error()) {
				attempts = append(attempts, inner)
			} else {
				attempts = append(attempts, attemptsIn(inner)...)
			}
		}
		return attempts
	default:
		return nil
	}
}

// relevantAttempts drops the connection attempts that reveal nothing about the cause. It drops a
// refusal of TLS if the same server was also tried without TLS. If any attempt reached a server, it
// also drops the attempts that did not, as often happens for one of the two addresses of localhost.
func relevantAttempts(attempts []error) []error {
	tries := map[string]int{}
	for _, attempt := range attempts {
		tries[attemptPrefix.FindString(attempt.Error())]++
	}
	left := slices.DeleteFunc(slices.Clone(attempts), func(attempt error) bool {
		text := attempt.Error()
		return strings.Contains(text, refusedTLS) && tries[attemptPrefix.FindString(text)] > 1
	})
	if reached := slices.DeleteFunc(slices.Clone(left), isDialError); len(reached) > 0 {
		return reached
	}
	return left
}

func isDialError(attempt error) bool { return strings.Contains(attempt.Error(), "): dial error: ") }
