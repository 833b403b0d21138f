package checker

import "time"

const (
	// repeatEvery is how often an ongoing tenure (a period of leadership or work) is printed, and
	// therefore how much of a tenure SIGKILL can hide from the parent.
	repeatEvery = 10 * time.Millisecond
	// gapAfter is the time without a sample that is reported as a gap. It is far longer than a
	// scheduling delay on a busy machine and far shorter than any LockTTL.
	gapAfter = 100 * time.Millisecond
)

// Sampler converts repeated samples of one condition, such as "is the leader" or "is working", into
// records. It is not safe for concurrent use.
type Sampler struct {
	kind Kind
	emit func(Record)

	run     Record        // the current tenure; Kind is "" if there is none
	printed time.Duration // run.Last as last printed; 0 if run has not been printed
	after   time.Duration // when the last sample finished
	// paused is the Gap record for a pause of the process during the last sample, or nil. That
	// sample's result may date from before the pause, so the record is emitted with the next
	// result.
	paused *Record
}

// NewSampler returns a Sampler that passes records of the given kind ([Lead] or [Work]) to emit.
func NewSampler(kind Kind, emit func(Record)) *Sampler {
	return &Sampler{kind: kind, emit: emit}
}

// observe records one sample: whether the condition held (yes), and in which term. Consecutive true
// samples in one term form a [Tenure], a period of leadership or work.
//
// The exact time of the sample is unknown, because the process may have been paused while taking
// it. The before and after arguments are the earliest and latest possible times. A true sample
// proves only that the tenure had started by the latest time and, because the term was read first,
// that it had not ended by the earliest time. observe therefore records the shortest tenure that
// fits the samples, so that any overlap between two recorded tenures is real.
func (s *Sampler) observe(before time.Duration, term int64, yes bool, after time.Duration) {
	s.recordGap(before, yes, after)
	s.after = after

	if s.run.Kind != "" && (!yes || term != s.run.Term) {
		s.End()
	}
	switch {
	case !yes:
	case s.run.Kind == "":
		s.run = Record{Kind: s.kind, Term: term, First: after}
	default:
		s.run.Last = before
		if before-s.printed >= repeatEvery {
			s.print()
		}
	}
}

// End ends the current period of leadership or work at the time of the most recent sample, and
// emits its record.
func (s *Sampler) End() {
	s.print()
	s.run, s.printed = Record{}, 0
}

func (s *Sampler) print() {
	if s.run.Last <= s.run.First || s.run.Last == s.printed {
		return // a single sample has no duration
	}
	s.run.At, s.printed = s.after, s.run.Last
	s.emit(s.run)
}

func (s *Sampler) recordGap(before time.Duration, yes bool, after time.Duration) {
	if s.paused != nil {
		s.paused.At, s.paused.Leads = after, yes
		s.emit(*s.paused)
		s.paused = nil
	} else if s.after != 0 && before-s.after > gapAfter {
		s.emit(Record{Kind: Gap, At: after, First: s.after, Last: before, Leads: yes})
	}
	if after-before > gapAfter {
		s.paused = &Record{Kind: Gap, First: before, Last: after}
	}
}
