package checker

import (
	"fmt"
	"slices"
	"time"
)

// Rule is an invariant that must hold in every history. Its value describes a violation of the
// invariant.
type Rule string

// The invariants that [Judge] checks.
const (
	OneLeader  Rule = "two processes led at once"
	OneWorker  Rule = "the work of two processes ran at once"
	TermsGrow  Rule = "a term is not greater than the one before"
	Alternate  Rule = "become and lose callbacks do not alternate"
	LoseIsLate Rule = "a lose callback found IsLeader true"
	FalseAlarm Rule = "split brain was reported, but there was only one leader"
)

// Violation describes one breach of a [Rule] in a history.
type Violation struct {
	Rule    Rule
	At      time.Duration // when the violation started, on the clock of Now
	For     time.Duration // how long it lasted; 0 if it was instantaneous
	Details string
}

func (v Violation) String() string {
	if v.For == 0 {
		return fmt.Sprintf("%s: %s", v.Rule, v.Details)
	}
	return fmt.Sprintf("%s for %v: %s", v.Rule, v.For, v.Details)
}

// Judge returns all violations of the election's guarantees in history, such as two leaders at the
// same time. The result is empty if there are none.
func Judge(history *History) []Violation {
	tenures := history.Tenures(Lead)
	violations := checkOverlaps(OneLeader, tenures)
	violations = append(violations, checkOverlaps(OneWorker, history.Tenures(Work))...)
	violations = append(violations, checkTermsGrow(tenures)...)
	for _, process := range history.Processes() {
		violations = append(violations, checkCallbacks(process, history.Records(process, Became, Lost))...)
		violations = append(violations, checkAlarms(process, history.Records(process, SplitBrain), tenures)...)
	}
	return violations
}

// checkOverlaps returns a violation for each pair of tenures (periods of leadership or work) that
// overlap in time and belong to different processes. The tenures must be sorted by start time.
func checkOverlaps(rule Rule, tenures []Tenure) []Violation {
	var found []Violation
	for i, earlier := range tenures {
		for _, later := range tenures[i+1:] {
			if later.First >= earlier.Last { // equal readings of a coarse clock prove no overlap
				break
			}
			if later.Process == earlier.Process {
				continue // checkTermsGrow covers tenures of the same process
			}
			until := min(earlier.Last, later.Last)
			found = append(found, Violation{
				Rule: rule, At: later.First, For: max(until-later.First, 1),
				Details: fmt.Sprintf("%s in term %d, and %s in term %d",
					earlier.Process, earlier.Term, later.Process, later.Term),
			})
		}
	}
	return found
}

// checkTermsGrow checks that term numbers increase. It returns a violation for each tenure (period
// of leadership) whose term number is not greater than those of all earlier tenures.
//
// This also catches a process whose IsLeader goes from true to false and back to true within one
// term, because the false result splits that term into two tenures with the same number.
func checkTermsGrow(tenures []Tenure) []Violation {
	var found []Violation
	var highest Tenure
	for _, tenure := range tenures {
		switch {
		case tenure.Term == NoTerm:
		case tenure.Term > highest.Term:
			highest = tenure
		default:
			found = append(found, Violation{
				Rule: TermsGrow, At: tenure.First,
				Details: fmt.Sprintf("%s in term %d after %s in term %d",
					tenure.Process, tenure.Term, highest.Process, highest.Term),
			})
		}
	}
	return found
}

// checkAlarms returns a violation for each false report of split brain. A report is false if no
// later term started before the reported term had ended.
func checkAlarms(process string, alarms []Record, tenures []Tenure) []Violation {
	var found []Violation
	for _, alarm := range alarms {
		var ledUntil time.Duration
		for _, own := range tenures {
			if own.Term == alarm.Term {
				ledUntil = own.Last
			}
		}
		overlaps := func(other Tenure) bool { return other.Term > alarm.Term && other.First < ledUntil }
		if !slices.ContainsFunc(tenures, overlaps) {
			found = append(found, Violation{Rule: FalseAlarm, At: alarm.At, Details: fmt.Sprintf("%s in term %d", process, alarm.Term)})
		}
	}
	return found
}

func checkCallbacks(process string, records []Record) []Violation {
	var found []Violation
	expected := Became
	for _, record := range records {
		if record.Kind != expected {
			found = append(found, Violation{
				Rule: Alternate, At: record.At,
				Details: fmt.Sprintf("%s: got callback %q, want %q", process, record.Kind, expected),
			})
		}
		if record.Kind == Lost && record.Leads {
			found = append(found, Violation{Rule: LoseIsLate, At: record.At, Details: process})
		}
		expected = Became
		if record.Kind == Became {
			expected = Lost
		}
	}
	return found
}
