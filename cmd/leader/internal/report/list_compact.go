package report

import (
	"cmp"
	"fmt"
	"io"

	"example.com/leaderelection/cmd/leader/internal/text"
)

// These are the tables of leader list in a terminal. They put the condition next to the name, and
// leave the details to leader status, so that they fit in 100 columns.

func writeCompactElections(w io.Writer, elections []Status) {
	_, _ = fmt.Fprintln(w, "ELECTION\tCONDITION\tLEADER\tFOR\tCANDIDATES")
	for _, s := range elections {
		if s.Error != "" {
			_, _ = fmt.Fprintf(w, "%s\t%s\t?\t-\t-\n", text.Short(s.Election), s.Condition.Label())
			continue
		}
		leader, led := "none", "-"
		if s.Leader != nil {
			leader = text.Short(s.Leader.ID)
			if s.Leader.Since != nil {
				led = text.Duration(max(0, s.At.Sub(*s.Leader.Since)))
			}
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\n", text.Short(s.Election), s.Condition.Label(), leader, led, len(s.Candidates))
	}
}

func writeCompactGroups(w io.Writer, groups []Status) {
	_, _ = fmt.Fprintln(w, "SHARDED ELECTION\tCONDITION\tLED\tLEADERS\tPROBLEMS")
	for _, s := range groups {
		_, _ = fmt.Fprintf(w, "%s\t%s\t%d of %d\t%d\t%s\n",
			text.Short(s.Election), s.Condition.Label(), s.Spread.Led, s.Shards, len(s.Spread.Leaders), cmp.Or(s.Spread.Trouble(), "-"))
	}
}

func writeCompactJobs(w io.Writer, jobs []Status) {
	_, _ = fmt.Fprintln(w, "JOB\tCONDITION\tLAST RUN\tNEXT RUN\tHOST")
	for _, s := range jobs {
		last, host := "none yet", "-"
		if s.Job != nil {
			last, host = text.Ago(s.At.Sub(s.Job.Began)), cmp.Or(s.Job.Host, s.Job.ID)
		}
		if s.Leader != nil {
			host = cmp.Or(s.Leader.Host, s.Leader.ID)
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", text.Short(s.Election), s.Condition.Label(), last, s.formatNextRun(), text.Short(host))
	}
}
