package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/text"
)

// Snapshot is an election as it was seen once.
type Snapshot struct {
	Status  Status
	History History // of the last two terms
	Err     error   // why the store didn't answer; the status is then from before
	At      time.Time
}

// unknownStatus is what leader watch prints instead of a Status while the store is unavailable.
type unknownStatus struct {
	Election string    `json:"election"`
	State    string    `json:"state"`
	Error    string    `json:"error"`
	At       time.Time `json:"at"`
}

// IsPermanent reports whether it is of no use to ask again.
func IsPermanent(err error) bool {
	_, ok := errors.AsType[*leaderelection.ConfigurationError](err)
	return ok
}

// StoreProblem says on one line why the store tells nothing.
func StoreProblem(err error) string {
	_, answered := errors.AsType[redis.Error](err)
	says := "does not answer"
	if answered || IsPermanent(err) {
		says = "refuses"
	}
	return fmt.Sprintf("the store %s: %s", says, text.OfError(err))
}

// Changes has a line for each thing that has happened. At first, it says who leads.
func Changes(last, now Snapshot, first bool) (lines []string) {
	switch {
	case now.Err != nil && last.Err != nil:
		return nil
	case now.Err != nil:
		return []string{StoreProblem(now.Err)}
	case last.Err != nil:
		lines = append(lines, "the store answers again")
	}
	was, is := last.Status.Leader, now.Status.Leader
	for _, t := range slices.Backward(now.History.Terms) {
		lasted := func(old pastTerm) bool { return old.Term == t.Term && old.Ended == nil } // the history may know of the end later than the record
		if t.Ended != nil && (was != nil && was.Term == t.Term || slices.ContainsFunc(last.History.Terms, lasted)) {
			lines = append(lines, fmt.Sprintf("%s does not lead any more (%s)", t.ID, ended(t)))
		}
	}
	if last.Status.State != "" { // earlier orders are no news
		for _, o := range slices.Backward(now.History.Orders) {
			if !slices.ContainsFunc(last.History.Orders, func(old order) bool { return old.Kind == o.Kind && old.At.Equal(o.At) }) {
				lines = append(lines, o.String())
			}
		}
	}
	changed := last.Status.State != now.Status.State || is != nil && was != nil && is.Term != was.Term
	if first || changed || (last.Status.Pause == nil) != (now.Status.Pause == nil) {
		lines = append(lines, now.Status.who())
	}
	if job := now.Status.Job; job != nil && job.Overdue && (last.Status.Job == nil || !last.Status.Job.Overdue) {
		lines = append(lines, "the next run is overdue")
	}
	return lines
}

// Write writes a line for each piece of news. For programs, it writes how the election stands since.
func (s Snapshot) Write(out io.Writer, as Format, news []string) error {
	if as == AsTable {
		var lines strings.Builder
		for _, line := range news {
			lines.WriteString(s.At.UTC().Format("2006-01-02T15:04:05.000Z ") + text.Printable(line) + "\n")
		}
		_, err := io.WriteString(out, lines.String())
		return err
	}
	var value any = s.Status
	if s.Err != nil {
		value = unknownStatus{s.Status.Election, "unknown", text.Plain(text.WithFlags(s.Err.Error())), s.At.UTC()}
	}
	if as == AsYAML {
		return writeYAML(out, "---\n", value)
	}
	return json.NewEncoder(out).Encode(value) // in one line
}
