package checker

import (
	"slices"
	"testing"
	"time"
)

// line is a record together with the process that printed it.
type line struct {
	process string
	record  Record
}

func lead(process string, term int64, first, last int) line {
	return line{process, Record{Kind: Lead, Term: term, First: ms(first), Last: ms(last)}}
}

func work(process string, term int64, first, last int) line {
	return line{process, Record{Kind: Work, Term: term, First: ms(first), Last: ms(last)}}
}

func became(process string) line { return line{process, Record{Kind: Became, Leads: true}} }

func lost(process string) line { return line{process, Record{Kind: Lost}} }

func historyOf(lines []line) *History {
	history := new(History)
	for _, l := range lines {
		history.Add(l.process, l.record)
	}
	return history
}

func TestJudgeFindsViolations(t *testing.T) {
	tests := map[string]struct {
		lines []line
		want  []Rule
	}{
		"nothing happened": {},
		"a good history": {lines: []line{
			lead("a", 1, 10, 20), lead("b", 2, 21, 30), lead("a", 3, 31, 40),
			work("a", 1, 11, 19), work("b", 2, 22, 29),
			became("a"), lost("a"), became("b"), lost("b"), became("a"),
		}},
		"printed out of order, as pipes deliver it": {lines: []line{
			lead("b", 2, 21, 30), lead("a", 1, 10, 20),
		}},
		"repeated as it grows": {lines: []line{
			lead("a", 1, 10, 11), lead("a", 1, 10, 15), lead("b", 2, 21, 30), lead("a", 1, 10, 20),
		}},
		"two leaders for a moment": {
			lines: []line{lead("a", 1, 10, 21), lead("b", 2, 20, 30)},
			want:  []Rule{OneLeader},
		},
		"split brain is reported": {
			lines: []line{lead("a", 1, 10, 25), lead("b", 2, 20, 30), {"a", Record{Kind: SplitBrain, Term: 1, At: ms(26)}}},
			want:  []Rule{OneLeader},
		},
		"split brain is reported after a failover": {
			lines: []line{lead("a", 1, 10, 15), lead("b", 2, 20, 30), {"a", Record{Kind: SplitBrain, Term: 1, At: ms(26)}}},
			want:  []Rule{FalseAlarm},
		},
		"one tenure inside another": {
			lines: []line{lead("a", 1, 10, 90), lead("b", 2, 20, 30)},
			want:  []Rule{OneLeader},
		},
		"overlap later in the history": {
			lines: []line{lead("a", 1, 10, 90), lead("b", 2, 95, 96), lead("c", 3, 97, 99), lead("d", 4, 98, 100)},
			want:  []Rule{OneLeader},
		},
		"the same term twice": {
			lines: []line{lead("a", 5, 10, 20), lead("b", 5, 21, 30)},
			want:  []Rule{TermsGrow},
		},
		"the same term resumes": {
			lines: []line{lead("a", 5, 10, 20), lead("a", 5, 22, 30)},
			want:  []Rule{TermsGrow},
		},
		"leading without a term": {
			lines: []line{lead("a", 0, 10, 20)},
			want:  []Rule{TermsGrow},
		},
		"an older program has no term": {lines: []line{
			lead("a", 5, 10, 20), lead("older", NoTerm, 21, 30), lead("a", 6, 31, 40),
		}},
		"an older program overlaps": {
			lines: []line{lead("a", 5, 10, 20), lead("older", NoTerm, 15, 30)},
			want:  []Rule{OneLeader},
		},
		"work outlives the term": {
			lines: []line{lead("a", 1, 10, 20), lead("b", 2, 21, 30), work("a", 1, 10, 25), work("b", 2, 22, 29)},
			want:  []Rule{OneWorker},
		},
		"become twice": {lines: []line{became("a"), became("a")}, want: []Rule{Alternate}},
		"lose first":   {lines: []line{lost("a")}, want: []Rule{Alternate}},
		"lose while leading": {
			lines: []line{became("a"), {"a", Record{Kind: Lost, Leads: true}}},
			want:  []Rule{LoseIsLate},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			violations := Judge(historyOf(test.lines))
			if !slices.EqualFunc(violations, test.want, func(v Violation, rule Rule) bool { return v.Rule == rule }) {
				t.Errorf("Judge = %v, want %q", violations, test.want)
			}
		})
	}
}

func TestJudgeMeasuresTheOverlap(t *testing.T) {
	violations := Judge(historyOf([]line{lead("a", 1, 1000, 2500), lead("b", 2, 2000, 4000)}))
	if len(violations) != 1 || violations[0].At != ms(2000) || violations[0].For != ms(500) {
		t.Fatalf("Judge = %v, want one violation of 500ms at 2s", violations)
	}
}

func ms(n int) time.Duration { return time.Duration(n) * time.Millisecond }
