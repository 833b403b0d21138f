package report

import (
	"fmt"
	"text/tabwriter"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/text"
)

// ForgottenList is the result of leader forget.
type ForgottenList struct {
	Elections []Forgotten `json:"elections"`
}

// Forgotten is what came of it for one election. Its field names are an interface.
type Forgotten struct {
	Election string   `json:"election"`
	Removed  bool     `json:"removed"`         // false without an error: there was none
	Job      *LastRun `json:"job,omitempty"`   // the run that was noted
	Error    string   `json:"error,omitempty"` // why it is still there
}

func (f Forgotten) String() string {
	switch {
	case f.Error != "":
		return f.Election + " is not removed: " + f.Error
	case !f.Removed:
		return f.Election + ": there is no such election"
	case f.Job != nil:
		return f.Election + " is removed. Its job " + f.Job.Lately() + ", and runs again at its next start"
	default:
		return f.Election + " is removed"
	}
}

// LongWait is a quarantine, and what came of it. Its field names are an interface.
type LongWait struct {
	Election  string  `json:"election"`
	Ended     bool    `json:"ended"`
	Remaining float64 `json:"remainingSeconds"` // before; 0: there was no wait
	Heard     []heard `json:"heard"`
}

type heard struct {
	ID     string   `json:"id"`
	Holds  bool     `json:"holdsLease"`
	Silent *float64 `json:"silentSeconds"` // at the least; null: the wait is not for this one
}

// LongWaitOf describes a quarantine. done is true if the request to end it succeeded.
func LongWaitOf(key string, found leaderelection.Quarantine, done bool) LongWait {
	q := LongWait{Election: key, Ended: done && found.Remaining > 0, Remaining: InSeconds(found.Remaining), Heard: []heard{}}
	for _, h := range found.Heard {
		one := heard{ID: h.InstanceID, Holds: h.Holds}
		if h.Awaited {
			one.Silent = new(InSeconds(h.Silent))
		}
		q.Heard = append(q.Heard, one)
	}
	return q
}

// Table writes the output of leader end-quarantine.
func (q LongWait) Table(w *tabwriter.Writer) {
	name, left := text.Printable(q.Election), text.Duration(OfSeconds(q.Remaining))
	switch {
	case q.Remaining == 0:
		_, _ = fmt.Fprintf(w, "%s waits for no lease\n", name)
		return
	case q.Ended:
		_, _ = fmt.Fprintf(w, "the wait in %s is ended, %s early\n", name, left)
	default:
		_, _ = fmt.Fprintf(w, "nobody new is elected in %s for %s\n", name, left)
	}
	if len(q.Heard) == 0 {
		_, _ = fmt.Fprintln(w, "the store knows of no instance")
		return
	}
	_, _ = fmt.Fprintln(w, "\nHEARD OF\tWHAT\tSILENT FOR")
	for _, h := range q.Heard {
		what, silent := "waits", "-"
		if h.Silent != nil {
			what, silent = "has such a --ttl", text.Duration(OfSeconds(*h.Silent))
		}
		if h.Holds {
			what = "holds the lease"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\n", text.Printable(h.ID), what, silent)
	}
}

// Handover is who followed whom. Its field names are an interface.
type Handover struct {
	Election   string   `json:"election"`
	From       party    `json:"from"`
	To         party    `json:"to"`
	Leaderless *float64 `json:"leaderlessSeconds"` // null: not known
}

type party struct {
	ID   string `json:"id"`
	Host string `json:"host"`
	Term int64  `json:"term"`
}

func partyOf(l leaderelection.LeaderInfo) party { return party{l.InstanceID, l.Hostname, l.Term} }

// HandoverOf describes the result of a step-down.
func HandoverOf(key string, found leaderelection.Succession) Handover {
	h := Handover{Election: key, From: partyOf(found.From), To: partyOf(found.To)}
	if found.Leaderless >= 0 {
		h.Leaderless = new(InSeconds(found.Leaderless))
	}
	return h
}

// Table writes the output of leader step-down.
func (h Handover) Table(w *tabwriter.Writer) {
	if h.From.Term == h.To.Term {
		_, _ = fmt.Fprintf(w, "%s leads already, in term %d\n", text.Printable(h.To.ID), h.To.Term)
		return
	}
	_, _ = fmt.Fprintf(w, "stepped down\t%s\tterm %d\n", text.Printable(h.From.ID), h.From.Term)
	_, _ = fmt.Fprintf(w, "leads now\t%s\tterm %d\n", text.Printable(h.To.ID), h.To.Term)
	if h.Leaderless != nil {
		_, _ = fmt.Fprintf(w, "nobody led\tfor %s\n", text.Duration(OfSeconds(*h.Leaderless)))
	}
}
