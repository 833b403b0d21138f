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
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/calendar"
)

// perAdvice is the remedy for a --per that is as long as the time between two scheduled runs.
const perAdvice = "use half of the time between two scheduled runs, or --due for an hourly, daily, weekly or monthly job"

// perFlag is the value of --per: a duration, or one of the special values in [calendar.Units].
type perFlag time.Duration

// Set implements pflag.Value.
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
		return errors.New("use hour, day, week or month, or replace --per with --due, such as --due 02:00\n  For any other schedule, use half of the time between two runs, such as 150s for a job that runs every 5 minutes")
	case per <= 0:
		return errors.New("use a duration greater than zero")
	case per > settings.MaxDuration:
		return fmt.Errorf("use at most %v (one year)", settings.MaxDuration)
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

// Type implements pflag.Value. The help shows it if the flag's usage does not name the value.
func (p *perFlag) Type() string { return "period" }

// byCalendar reports whether --per is hour, day, week or month rather than a duration.
func (o jobOptions) byCalendar() bool {
	_, ok := calendar.Units[o.per]
	return ok
}

// asDuration returns --per as a duration. For a calendar period, that is half of the time between
// two runs.
func (o jobOptions) asDuration() time.Duration {
	if o.byCalendar() {
		return calendar.Units[o.per].Half
	}
	return o.per
}

// period returns the calendar period that this run belongs to.
func (o jobOptions) period() contract.Period {
	period, _ := calendar.PeriodAt(o.requested, o.per, o.due) // validated by completePeriod
	return period
}

// completePeriod validates --per, --due and the time zone, and derives --per from --due.
//
// Only a --due on the command line implies a period, because a config file or the environment can
// be shared by jobs with different schedules. If --per and --due contradict each other, the one
// whose source has higher precedence wins: the command line, then the environment, then the config
// file.
func (o *jobOptions) completePeriod(cmd *cobra.Command) error {
	per, due := cmd.Flags().Lookup("per"), cmd.Flags().Lookup("due")
	implied, isValid := calendar.ImpliedBy(o.due)
	switch explicit := settings.OnCommandLine(due); {
	case explicit && o.due == "":
		return errors.New("--due is empty: specify when the job is due, such as 23:30")
	case explicit && settings.Overrides(due, per) && !isValid:
		return fmt.Errorf(`--due %q: use :30 for an hourly job, 23:30 for a daily job, "Sun 23:30" for a weekly job, or "15 23:30" (day 1 to 28) for a monthly job`, o.due)
	case explicit && settings.Overrides(due, per):
		o.per = implied
	case o.per == 0 && due.Changed:
		return errors.New("--per is required, because only a --due on the command line implies the period")
	case o.per == 0:
		return errors.New("--due or --per is required: specify when the job is due, such as --due 02:00 for a job that runs every day at 02:00")
	case explicit && !o.byCalendar():
		return fmt.Errorf("--due needs --per hour, day, week or month, not %v: omit --per, because --due implies the period", o.per)
	case !o.byCalendar():
		o.due = ""
		return nil
	case isValid && implied != o.per && settings.Overrides(per, due):
		o.due = ""
	}
	if _, err := calendar.PeriodAt(time.Now(), o.per, o.due); err != nil {
		return fmt.Errorf("--due: %w", err)
	}
	if o.per == leaderelection.PerHour && o.due == "" { // hours do not depend on the time zone
		return nil
	}
	return checkZone()
}

// namesOfUTC lists the values of TZ that mean UTC and need no zoneinfo file.
var namesOfUTC = []string{"", "UTC", "UTC0", "Etc/UTC", "GMT", "GMT0", "Etc/GMT"}

// checkZone returns an error if Go fell back to UTC because it could not load TZ. Days would then
// start at a different time for this process than for cron and the other machines.
func checkZone() error {
	zone := strings.TrimPrefix(os.Getenv("TZ"), ":")
	if time.Local.String() != "UTC" || slices.Contains(namesOfUTC, zone) {
		return nil
	}
	return fmt.Errorf("TZ=%q: cannot load this time zone, which is needed to determine the job's period\n"+
		"  Use a name such as Europe/Berlin, not a rule such as CET-1CEST. If the zone is missing from /usr/share/zoneinfo, install tzdata", zone)
}
