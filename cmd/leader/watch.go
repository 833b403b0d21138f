package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/screen"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// lookEvery is how often a watched election is looked at when the store tells nothing of it.
const lookEvery = 500 * time.Millisecond

func newWatchCommand() *cobra.Command {
	var q question
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Watch an election live",
		Long: `Watch an election. A terminal shows what leader status shows, live, and what has
happened. Elsewhere there is a line for each change. With --output json each
line is an object with the fields of leader status, and with --output yaml there
is such a document.

It goes on while the store can't be reached, and says so. q or ctrl-C ends it.

Exit status: 0, or 125 if the store refuses the first question for a reason that
stays, such as a wrong password.`,
		Example: `  leader watch --store redis://localhost:6379 --key nightly
  leader watch --key nightly --output json | jq -r .leader.id`,
		RunE: func(cmd *cobra.Command, _ []string) error { return q.watch(cmd) },
	}
	q.addTo(cmd)
	q.overdue.addTo(cmd)
	return cmd
}

func (q *question) watch(cmd *cobra.Command) error {
	opened, err := q.from.Open()
	if err != nil {
		return err
	}
	defer opened.Close()
	store := limitedStore{opened, q.overdue}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	out := cmd.OutOrStdout()
	if _, isTerminal := screen.Width(out); isTerminal && q.output == asTable {
		return q.watchLive(ctx, store, out.(*os.File))
	}
	return q.follow(ctx, store, func(now sight, news []string) error {
		if len(news) == 0 {
			return nil
		}
		return now.write(out, q.output, news)
	})
}

// sight is an election as it was seen once.
type sight struct {
	status  status
	history history // of the last two terms
	err     error   // why the store didn't answer; the status is then from before
	at      time.Time
}

// follow calls see with how the election stands, and what is new, until ctx ends: again and again, and at
// once when the store tells that something has changed. It returns an error if the store refuses the first
// question for a reason that stays. Later, somebody may be about to change the store's settings.
func (q *question) follow(ctx context.Context, store contract.Store, see func(now sight, news []string) error) error {
	changes := store.Watch(ctx, q.key, "")
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	last := sight{status: status{Election: q.key}}
	for first := true; ; first = false {
		asking, cancel := context.WithTimeout(ctx, stores.Timeout)
		found, err := store.Inspect(asking, q.key, 2)
		cancel()
		if ctx.Err() != nil {
			return nil // that is why there is no answer
		}
		if refused(err) && last.status.State == "" {
			return stores.Explain(err)
		}
		now := sight{last.status, last.history, err, time.Now()}
		if err == nil {
			now.status, now.history = q.statusOf(found), historyOf(q.key, found)
		}
		if err := see(now, newsSince(last, now, first)); err != nil {
			return err
		}
		last = now
		select {
		case <-tick.C:
		case <-changes:
		case <-ctx.Done():
			return nil
		}
	}
}

// refused reports whether it is of no use to ask again.
func refused(err error) bool {
	_, ok := errors.AsType[*leaderelection.ConfigurationError](err)
	return ok
}

// trouble says on one line why the store tells nothing.
func trouble(err error) string {
	_, answered := errors.AsType[redis.Error](err)
	says := "does not answer"
	if answered || refused(err) {
		says = "refuses"
	}
	return fmt.Sprintf("the store %s: %s", says, text.OfError(err))
}

// newsSince has a line for each thing that has happened. At first, it says who leads.
func newsSince(last, now sight, first bool) (lines []string) {
	switch {
	case now.err != nil && last.err != nil:
		return nil
	case now.err != nil:
		return []string{trouble(now.err)}
	case last.err != nil:
		lines = append(lines, "the store answers again")
	}
	was, is := last.status.Leader, now.status.Leader
	for _, t := range slices.Backward(now.history.Terms) {
		lasted := func(old pastTerm) bool { return old.Term == t.Term && old.Ended == nil } // the history may know of the end later than the record
		if t.Ended != nil && (was != nil && was.Term == t.Term || slices.ContainsFunc(last.history.Terms, lasted)) {
			lines = append(lines, fmt.Sprintf("%s does not lead any more (%s)", t.ID, ended(t)))
		}
	}
	if last.status.State != "" { // earlier orders are no news
		for _, o := range slices.Backward(now.history.Orders) {
			if !slices.ContainsFunc(last.history.Orders, func(old order) bool { return old.Kind == o.Kind && old.At.Equal(o.At) }) {
				lines = append(lines, o.String())
			}
		}
	}
	changed := last.status.State != now.status.State || is != nil && was != nil && is.Term != was.Term
	if first || changed || (last.status.Pause == nil) != (now.status.Pause == nil) {
		lines = append(lines, now.status.who())
	}
	if job := now.status.Job; job != nil && job.Overdue && (last.status.Job == nil || !last.status.Job.Overdue) {
		lines = append(lines, "the next run is overdue")
	}
	return lines
}

// who says in a line who leads, or why nobody does.
func (s status) who() string {
	switch {
	case s.Leader != nil:
		return fmt.Sprintf("%s leads, on %s, in term %d", s.Leader.ID, cmp.Or(s.Leader.Host, "-"), s.Leader.Term)
	case s.State == "quarantined":
		return "nobody leads yet: " + quarantine
	case s.State == "reserved":
		return s.heir() + " may lead first"
	default:
		return "nobody leads"
	}
}

// write writes a line for each piece of news. For programs, it writes how the election stands since.
func (s sight) write(out io.Writer, as format, news []string) error {
	if as == asTable {
		var lines strings.Builder
		for _, line := range news {
			lines.WriteString(s.at.UTC().Format("2006-01-02T15:04:05.000Z ") + text.Printable(line) + "\n")
		}
		_, err := io.WriteString(out, lines.String())
		return err
	}
	var value any = s.status
	if s.err != nil {
		value = struct {
			Election string    `json:"election"`
			State    string    `json:"state"`
			Error    string    `json:"error"`
			At       time.Time `json:"at"`
		}{s.status.Election, "unknown", text.Plain(s.err.Error()), s.at.UTC()}
	}
	if as == asYAML {
		return writeYAML(out, "---\n", value)
	}
	return json.NewEncoder(out).Encode(value) // in one line
}

// watchLive shows the election on a terminal until the user has seen enough.
func (q *question) watchLive(ctx context.Context, store contract.Store, terminal *os.File) error {
	var mu sync.Mutex
	var now sight
	var events []string // the latest first
	return screen.Show(ctx, terminal, func(int, int) []string {
		mu.Lock()
		defer mu.Unlock()
		return liveView(now, events)
	}, func(ctx context.Context) error {
		return q.follow(ctx, store, func(latest sight, news []string) error {
			mu.Lock()
			defer mu.Unlock()
			now = latest
			for _, line := range news {
				events = append([]string{latest.at.UTC().Format("15:04:05.000Z ") + text.Printable(line)}, events[:min(len(events), 100)]...)
			}
			return nil
		})
	})
}

// liveView is the status, and what has happened.
func liveView(now sight, events []string) []string {
	lines := []string{screen.Bold.Paint("leader watch") + screen.Grey.Paint("   q or ctrl-C ends this; the election goes on"), ""}
	if now.err != nil {
		lines = append(lines, screen.Red.Paint(trouble(now.err)), "", "How it stood "+text.Time(now.status.At, now.at)+":", "")
	}
	if now.status.State != "" {
		var table strings.Builder
		_ = asTable.write(&table, now.status, now.status.table) // a Builder returns no error
		lines = append(lines, strings.Split(table.String(), "\n")...)
	}
	return append(lines, events...)
}
