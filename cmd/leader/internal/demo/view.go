//go:build linux || darwin || windows

package demo

import (
	"fmt"
	"strings"
	"time"

	"example.com/leaderelection/cmd/leader/internal/screen"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/checker"
)

const (
	cellDuration = 500 * time.Millisecond // the time that one timeline character represents
	nameWidth    = 24                     // the width of the columns to the left of a timeline
)

// styles maps each state to its color and its timeline character.
var styles = map[state]struct {
	colour screen.Color
	cell   string
}{
	stateLeader:   {screen.Green, "█"},
	stateFollower: {screen.Gray, "─"},
	stateFrozen:   {screen.Yellow, "░"},
	stateHung:     {screen.Yellow, "▒"},
	stateStopped:  {screen.Gray, " "},
	stateKilled:   {screen.Red, " "},
}

// lines renders the live view. If the terminal is too short, it omits the explanation first and
// then the oldest outcomes.
func (rn *runner) lines(width, height int) []string {
	rn.mu.Lock()
	defer rn.mu.Unlock()
	redis, elapsed := "an embedded Redis", time.Since(rn.began)
	if rn.embedded == nil {
		redis = "your Redis"
	}
	lines := []string{screen.Bold.Paint("leader demo") + screen.Gray.Paint(fmt.Sprintf("   %s, %v leases, %s", redis, rn.settings.TTL, elapsed.Round(time.Second))), ""}
	if height >= 28 {
		lines = append(append(lines, strings.Split(Explanation, "\n")...), "")
	}
	lines = append(lines, rn.timelines(elapsed, width)...)
	lines = append(lines, "", screen.Bold.Paint(rn.scenario.name))
	for _, paragraph := range []string{rn.scenario.description, rn.status} {
		// Each paragraph always takes two lines, so that the rows below do not move.
		wrapped := append(text.Wrap(paragraph, max(1, width)), "")
		lines = append(lines, wrapped[:2]...)
	}
	lines = append(lines, "")
	if len(rn.outcomes) > 0 {
		lines = append(lines, screen.Gray.Paint(fmt.Sprintf(rowFormat, "scenario", "without a leader", "what happened")))
	}
	room := max(0, height-len(lines)-2)
	for _, out := range rn.outcomes[max(0, len(rn.outcomes)-room):] {
		lines = append(lines, fmt.Sprintf(rowFormat, out.scenario, out.formatLeaderless(), out.happened))
	}
	return append(lines, "", screen.Gray.Paint("press q or Ctrl-C to quit"))
}

// timelines renders one line per candidate with its current state and recent history, newest on the
// right, followed by a line that names the leader.
func (rn *runner) timelines(elapsed time.Duration, width int) (lines []string) {
	leader, term := rn.current()
	legend := "no leader"
	for _, c := range rn.candidates {
		s, pid := c.state, ""
		if c == leader {
			s = stateLeader
			legend = fmt.Sprintf("%s leads in term %d (for %s)", c.id, term.Term, (term.Last - term.First).Truncate(time.Second))
		}
		if c.process != nil {
			pid = fmt.Sprint(c.process.Pid)
		}
		style := styles[s]
		if len(c.timeline) <= int(elapsed/cellDuration) {
			c.timeline = append(c.timeline, style.colour.Paint(style.cell))
		}
		shown := c.timeline[max(0, len(c.timeline)-max(0, width-nameWidth-1)):]
		lines = append(lines, screen.Bold.Paint(c.id)+fmt.Sprintf("  %-10s", pid)+style.colour.Paint(fmt.Sprintf("%-11s", s))+strings.Join(shown, ""))
	}
	return append(lines, strings.Repeat(" ", nameWidth)+screen.Gray.Paint(legend))
}

// rowFormat lays out a table row: the scenario, the time without a leader, and what happened.
const rowFormat = "%-22s%-18s%s"

// summary formats the final table of outcomes and the verdict.
func summary(outcomes []outcome, violations []checker.Violation) string {
	var out strings.Builder
	if len(outcomes) > 0 {
		fmt.Fprintf(&out, "\n"+rowFormat+"\n", "scenario", "without a leader", "what happened")
		for _, o := range outcomes {
			fmt.Fprintf(&out, rowFormat+"\n", o.scenario, o.formatLeaderless(), strings.Join(text.Wrap(o.happened, 40), "\n"+strings.Repeat(" ", 40)))
		}
	}
	out.WriteString("\n" + verdict(len(outcomes), violations) + "\n")
	for _, violation := range violations {
		fmt.Fprintf(&out, "  %s\n", violation)
	}
	return out.String()
}

func verdict(completed int, violations []checker.Violation) string {
	overlaps := 0
	for _, violation := range violations {
		if violation.Rule == checker.OneLeader {
			overlaps++
		}
	}
	switch {
	case overlaps > 0:
		return fmt.Sprintf("TWO LEADERS AT THE SAME TIME (overlaps: %d). This is a bug; please report it.", overlaps)
	case len(violations) > 0:
		return "There were never two leaders, but another guarantee was violated. This is a bug; please report it."
	case completed == 0:
		return "The demo ended before any scenario finished."
	default:
		return "There were never two leaders at once, and term numbers only increased."
	}
}

func (o outcome) formatLeaderless() string {
	if o.leaderless == 0 {
		return "none"
	}
	return text.Duration(o.leaderless)
}
