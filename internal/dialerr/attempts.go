package dialerr

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"example.com/leaderelection/contract"
)

// OfAll explains an error that may list several attempts to connect: pgx tries each address, with TLS and without. One of
// them isn't the cause. So it returns a *contract.ConfigurationError only if explain makes one of each attempt that counts.
func OfAll(err error, explain func(error) error) error {
	attempts := counting(attemptsIn(err))
	if len(attempts) == 0 {
		return explain(err)
	}
	var first *contract.ConfigurationError
	for _, attempt := range slices.Backward(attempts) {
		explained := explain(attempt)
		if !errors.As(explained, &first) {
			if !errors.Is(attempt, explained) { // explain has added a hint
				return explained
			}
			return err
		}
	}
	return &contract.ConfigurationError{Problem: first.Problem, Remedy: first.Remedy, Err: err}
}

// address is how the error of an attempt begins: "127.0.0.1:5432 (localhost): ".
var address = regexp.MustCompile(`^\S+ \(\S+\): `)

// attemptsIn returns nil if err lists none.
func attemptsIn(err error) []error {
	switch wrapper := err.(type) { //nolint:errorlint // it walks the tree itself
	case interface{ Unwrap() error }:
		return attemptsIn(wrapper.Unwrap())
	case interface{ Unwrap() []error }:
		var attempts []error
		for _, one := range wrapper.Unwrap() {
			if address.MatchString(one.Error()) {
				attempts = append(attempts, one)
			} else {
				attempts = append(attempts, attemptsIn(one)...)
			}
		}
		return attempts
	default:
		return nil
	}
}

// counting leaves out the attempts that say nothing, unless that leaves none: where nobody listens, as at one of the two
// addresses of localhost, and where a server without TLS was asked without it, too.
func counting(attempts []error) []error {
	tries := map[string]int{}
	for _, attempt := range attempts {
		tries[address.FindString(attempt.Error())]++
	}
	left := slices.DeleteFunc(slices.Clone(attempts), func(attempt error) bool {
		text := attempt.Error()
		return strings.Contains(text, refusedTLS) && tries[address.FindString(text)] > 1
	})
	if reached := slices.DeleteFunc(slices.Clone(left), isUnreached); len(reached) > 0 {
		return reached
	}
	return left
}

func isUnreached(attempt error) bool { return strings.Contains(attempt.Error(), "): dial error: ") }
