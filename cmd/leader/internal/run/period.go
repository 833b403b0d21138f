//go:build unix

package run

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/settings"
	"example.com/leaderelection/internal/calendar"
)

// perFlag is --per: a duration, or what stands for one of calendar.Units.
type perFlag time.Duration

// Set, String and Type make it a flag.
func (p *perFlag) Set(value string) error {
	for per, unit := range calendar.Units {
		if strings.EqualFold(value, unit.Name) {
			*p = perFlag(per)
			return nil
		}
	}
	per, err := time.ParseDuration(value)
	switch {
	case err != nil:
		return errors.New("use hour, day, week or month, or a time such as 5m or 12h")
	case per <= 0:
		return errors.New("use a time greater than zero")
	case per > settings.MaxDuration:
		return fmt.Errorf("use at most %v, which is a year", settings.MaxDuration)
	}
	*p = perFlag(per)
	return nil
}

func (p *perFlag) String() string {
	if unit, ok := calendar.Units[time.Duration(*p)]; ok {
		return unit.Name
	}
	return time.Duration(*p).String()
}

// Type is what the help calls a value that has no name.
func (p *perFlag) Type() string { return "period" }

// byCalendar reports whether a run belongs to an hour, a day, a week or a month.
func (o jobOptions) byCalendar() bool {
	_, ok := calendar.Units[o.per]
	return ok
}

// counts is --per as a length of time: half of the time between two runs.
func (o jobOptions) counts() time.Duration {
	if o.byCalendar() {
		return calendar.Units[o.per].Half
	}
	return o.per
}

// completePeriod checks --per, --due and the time zone.
func (o *jobOptions) completePeriod(cmd *cobra.Command) error {
	due := cmd.Flags().Lookup("due")
	switch {
	case o.per == 0:
		return errors.New("--per is missing: how often the job is due, such as --per day")
	case due.Changed && o.due == "":
		return errors.New("--due is empty: say when the job is due, such as 23:30, or leave the flag out")
	case !o.byCalendar() && due.Changed && settings.OriginOf(due) == "":
		return fmt.Errorf("--due needs --per hour, day, week or month, not %v", o.per)
	case !o.byCalendar():
		o.due = "" // a file may be for other jobs, too
		return nil
	}
	if _, err := calendar.PeriodAt(time.Now(), o.per, o.due); err != nil {
		return fmt.Errorf("--due: %w", err)
	}
	if o.per == leaderelection.PerHour && o.due == "" { // the same in all zones
		return nil
	}
	return checkZone()
}

// namesOfUTC need no file.
var namesOfUTC = []string{"", "UTC", "UTC0", "Etc/UTC", "GMT", "GMT0", "Etc/GMT"}

// checkZone finds out whether Go has taken UTC for a TZ that it can't load. This machine's days would differ from
// those of cron, and of the other machines.
func checkZone() error {
	zone := strings.TrimPrefix(os.Getenv("TZ"), ":")
	if time.Local.String() != "UTC" || slices.Contains(namesOfUTC, zone) {
		return nil
	}
	return fmt.Errorf("TZ=%q: leader can't load this time zone, and needs it to tell the day\n"+
		"  Use a name such as Europe/Berlin, not a rule such as CET-1CEST. It must be in /usr/share/zoneinfo: install tzdata", zone)
}
