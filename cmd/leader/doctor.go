package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/doctor"
	"example.com/leaderelection/cmd/leader/internal/screen"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
)

func newDoctorCommand() *cobra.Command {
	var p participant
	var output format
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Say whether anybody can be elected, why not, and what to do",
		Long: `Say whether anybody can be elected. If not, name one cause, what mends it, and
what happens then. Show who takes part, and elections with a similar name.

The checks follow. Of Redis, they cover the server too. The result of a check is
  OK    all is well
  WARN  elections work or wait; something may be lost, or could not be found out
  FAIL  nobody can lead, two leaders are possible, or it is not known whether a
        lease would be granted
and what to change.

You can run it while an instance leads: it only reads your election. It tries a
lease on an election of its own, and removes that. In Redis, that has your
election's name and ":events:doctor-" in its keys. Elsewhere it is called
leader-doctor-rehearsal. If your user may only look, a leader that renews its
lease shows that the store works.

Exit status: 0 if all checks are OK or WARN, 1 if one is FAIL, 125 if the flags
are wrong.`,
		Example: `  leader doctor --store redis://localhost:6379 --key nightly
  leader doctor --key nightly --ttl 3s --output json | jq -r '.checks[] | select(.status != "OK")'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := p.complete(); err != nil {
				return err
			}
			report, err := examine(cmd, &p)
			if err != nil {
				return err
			}
			if err := report.write(cmd.OutOrStdout(), output); err != nil {
				return err
			}
			if report.Status == doctor.Fail {
				return exitWith(statusUnfit)
			}
			return nil
		},
	}
	p.addElectionTo(cmd)
	output.addTo(cmd)
	return cmd
}

// diagnosis is what doctor has found. Its field names are an interface.
type diagnosis struct {
	Election  string          `json:"election"`
	Status    doctor.Status   `json:"status"` // the worst of the checks'
	TTL       float64         `json:"ttlSeconds"`
	Heartbeat float64         `json:"heartbeatSeconds"`
	Retry     float64         `json:"retrySeconds"`
	Answer    doctor.Answer   `json:"answer"`
	Checks    []doctor.Result `json:"checks"`

	knowsFollowers bool // Kubernetes keeps no list of them
}

// examine ends early, with an error, when it is interrupted.
func examine(cmd *cobra.Command, p *participant) (diagnosis, error) {
	options := doctor.Options{Config: p.config, Sentinel: p.from.Sentinels(), Open: func() (doctor.Store, func(), error) {
		store, err := p.from.Open()
		return store, store.Close, err
	}}
	if client, err := p.from.OpenRedis(); err == nil { // else it is another store, or Open says what is wrong
		defer stores.Disconnect(client)
		options.Client = client
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // the second one ends it at once

	progress, done := progressOn(cmd.ErrOrStderr())
	answer, results, err := doctor.Examine(ctx, options, progress)
	done()
	if err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return diagnosis{}, err
	}
	for i := range results {
		results[i].Found, results[i].Remedy = text.Plain(results[i].Found), text.Plain(results[i].Remedy)
	}
	answer.Cause, answer.Do = text.Plain(answer.Cause), text.Plain(answer.Do)
	return diagnosis{
		Answer: answer, knowsFollowers: !strings.HasPrefix(strings.ToLower(p.from.URL), "kubernetes:"),
		Election: p.config.RedisKeyName, Status: doctor.Worst(results), Checks: results,
		TTL: inSeconds(p.config.LockTTL), Heartbeat: inSeconds(p.config.HeartbeatInterval), Retry: inSeconds(p.config.RetryInterval),
	}, nil
}

// progressOn shows on a terminal which check is next, on a line that vanishes.
func progressOn(w io.Writer) (progress func(string), done func()) {
	if width, ok := screen.Width(w); !ok || width < 40 {
		return func(string) {}, func() {}
	}
	const anew = "\r\x1b[K"
	return func(check string) { _, _ = fmt.Fprintf(w, "%slooking at: %s ...", anew, check) }, func() { _, _ = fmt.Fprint(w, anew) }
}

// write shows the diagnosis, with colours on a terminal.
func (d diagnosis) write(w io.Writer, f format) error {
	if f != asTable {
		return f.write(w, d, nil)
	}
	_, isTerminal := screen.Width(w)
	_, err := io.WriteString(w, d.table(screen.TextWidth(w), isTerminal && os.Getenv("NO_COLOR") == ""))
	return err
}

var colours = map[doctor.Status]screen.Colour{doctor.OK: screen.Green, doctor.Warn: screen.Yellow, doctor.Fail: screen.Red}

// mostListed is how many instances the answer names. JSON has all.
const mostListed = 10

// answer is what a tired reader needs: the checks are its proof.
func (d diagnosis) answer(width int) string {
	const indent = 13
	a := d.Answer
	var out strings.Builder
	section := func(name string, paragraphs ...string) {
		for _, paragraph := range paragraphs {
			for _, line := range text.Wrap(text.Printable(paragraph), width-indent) {
				if line != "" {
					fmt.Fprintf(&out, "%-*s%s\n", indent, name, line)
					name = ""
				}
			}
		}
	}
	out.WriteString(strings.Join(text.Wrap(text.Printable(d.Election+": "+a.Summary), width), "\n") + "\n")
	if !a.Since.IsZero() {
		section("no leader", "since "+text.Time(a.Since, a.At))
	}
	section("cause", a.Cause)
	section("do", strings.Split(a.Do, "\n")...)
	section("then", a.Then)
	if !a.At.IsZero() {
		section("taking part", d.takingPart()...)
	}
	names := make([]string, len(a.Similar))
	for i, other := range a.Similar {
		if names[i] = other.Election; other.Leader != "" {
			names[i] += ", led by " + other.Leader
		}
	}
	section("similar", names...)
	return out.String()
}

// takingPart has a line for each instance, with what the store knows of it.
func (d diagnosis) takingPart() (lines []string) {
	all := d.Answer.TakingPart
	for _, i := range all[:min(len(all), mostListed)] {
		line := i.ID + ranked(i.Priority)
		if i.Host != "" {
			line += " on " + i.Host
		}
		if i.Leads {
			line += ", holds the lease"
		}
		if i.TTL > 0 {
			line += fmt.Sprintf(", --ttl %v", ofSeconds(i.TTL))
		}
		if i.Note != "" {
			line += ", " + i.Note
		}
		lines = append(lines, line)
	}
	switch {
	case !d.knowsFollowers:
		return append(lines, "this store doesn't know who follows")
	case len(all) > mostListed:
		return append(lines, fmt.Sprintf("and %d more", len(all)-mostListed))
	case len(all) == 0:
		return []string{"the store knows of none"}
	case len(all) == 1 && all[0].Leads:
		return append(lines, "the store knows of no other that would take over")
	}
	return lines
}

// table has the answer, and then the status of each check, what was found, and behind an arrow what to do.
func (d diagnosis) table(width int, coloured bool) string {
	const indent = 19
	newline := "\n" + strings.Repeat(" ", indent)
	var out strings.Builder
	out.WriteString(d.answer(width) + "\n")
	counts := make(map[doctor.Status]int)
	for _, r := range d.Checks {
		counts[r.Status]++
		status := fmt.Sprintf("%-4s", r.Status)
		if coloured {
			status = colours[r.Status].Paint(status)
		}
		fmt.Fprintf(&out, "%s  %-13s%s", status, r.Check, strings.Join(text.Wrap(text.Printable(r.Found), width-indent), newline))
		if r.Remedy != "" {
			out.WriteString(newline + "→ " + strings.Join(text.Wrap(text.Printable(r.Remedy), width-indent-2), newline+"  "))
		}
		out.WriteString("\n")
	}
	fmt.Fprintf(&out, "\n%s: %d OK, %d WARN, %d FAIL\n", text.Printable(d.Election), counts[doctor.OK], counts[doctor.Warn], counts[doctor.Fail])
	return out.String()
}
