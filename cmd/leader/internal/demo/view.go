//go:build linux || darwin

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
	span      = 500 * time.Millisecond // of the time that one character of a timeline stands for
	nameWidth = 24                     // of what stands before a timeline
)

// looks has the colour of each state, and its character in a timeline.
var looks = map[state]struct {
	colour screen.Colour
	cell   string
}{
	leads:   {screen.Green, "█"},
	follows: {screen.Grey, "─"},
	frozen:  {screen.Yellow, "░"},
	hangs:   {screen.Yellow, "▒"},
	stopped: {screen.Grey, " "},
	killed:  {screen.Red, " "},
}

// lines are the whole view. The explanation gives way first if there is little room, then older outcomes.
func (p *play) lines(width, height int) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	redis, elapsed := "an embedded Redis", time.Since(p.began)
	if p.embedded == nil {
		redis = "your Redis"
	}
	lines := []string{screen.Bold.Paint("leader demo") + screen.Grey.Paint(fmt.Sprintf("   %s, leases of %v, %s", redis, p.settings.TTL, elapsed.Round(time.Second))), ""}
	if height >= 28 {
		lines = append(append(lines, strings.Split(Explanation, "\n")...), "")
	}
	lines = append(lines, p.timelines(elapsed, width)...)
	lines = append(lines, "", screen.Bold.Paint(p.act.name))
	for _, paragraph := range []string{p.act.why, p.said} {
		wrapped := append(text.Wrap(paragraph, max(1, width)), "") // always two lines, so that nothing below moves
		lines = append(lines, wrapped[:2]...)
	}
	lines = append(lines, "")
	if len(p.outcomes) > 0 {
		lines = append(lines, screen.Grey.Paint(fmt.Sprintf(row, "act", "without a leader", "what happened")))
	}
	room := max(0, height-len(lines)-2)
	for _, out := range p.outcomes[max(0, len(p.outcomes)-room):] {
		lines = append(lines, fmt.Sprintf(row, out.act, out.vacancy(), out.happened))
	}
	return append(lines, "", screen.Grey.Paint("q or ctrl-c ends the demo"))
}

// timelines has a line for each candidate: what it does, and did lately. The right end is now.
func (p *play) timelines(elapsed time.Duration, width int) (lines []string) {
	leader, term := p.current()
	legend := "nobody leads"
	for _, c := range p.candidates {
		now, pid := c.state, ""
		if c == leader {
			now = leads
			legend = fmt.Sprintf("%s leads in term %d, for %s", c.id, term.Term, (term.Last - term.First).Truncate(time.Second))
		}
		if c.process != nil {
			pid = fmt.Sprint(c.process.Pid)
		}
		look := looks[now]
		if len(c.timeline) <= int(elapsed/span) {
			c.timeline = append(c.timeline, look.colour.Paint(look.cell))
		}
		shown := c.timeline[max(0, len(c.timeline)-max(0, width-nameWidth-1)):]
		lines = append(lines, screen.Bold.Paint(c.id)+fmt.Sprintf("  %-10s", pid)+look.colour.Paint(fmt.Sprintf("%-11s", now))+strings.Join(shown, ""))
	}
	return append(lines, strings.Repeat(" ", nameWidth)+screen.Grey.Paint(legend))
}

// row has an act, the time without a leader, and what happened.
const row = "%-22s%-18s%s"

// summary is the table at the end, and the verdict.
func summary(outcomes []outcome, violations []checker.Violation) string {
	var out strings.Builder
	if len(outcomes) > 0 {
		fmt.Fprintf(&out, "\n"+row+"\n", "act", "without a leader", "what happened")
		for _, o := range outcomes {
			fmt.Fprintf(&out, row+"\n", o.act, o.vacancy(), strings.Join(text.Wrap(o.happened, 40), "\n"+strings.Repeat(" ", 40)))
		}
	}
	out.WriteString("\n" + verdict(len(outcomes), violations) + "\n")
	for _, violation := range violations {
		fmt.Fprintf(&out, "  %s\n", violation)
	}
	return out.String()
}

func verdict(acts int, violations []checker.Violation) string {
	overlaps := 0
	for _, violation := range violations {
		if violation.Rule == checker.OneLeader {
			overlaps++
		}
	}
	switch {
	case overlaps > 0:
		return fmt.Sprintf("TWO LED AT ONCE, %d times. This must never happen: please report it.", overlaps)
	case len(violations) > 0:
		return "Never two leaders at once, but this must not happen either: please report it."
	case acts == 0:
		return "Nothing was shown yet."
	default:
		return "Never two leaders at once; terms only grew."
	}
}

func (o outcome) vacancy() string {
	if o.leaderless == 0 {
		return "none"
	}
	return text.Duration(o.leaderless)
}
