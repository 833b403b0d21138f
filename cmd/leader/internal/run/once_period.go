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
	"github.com/spf13/pflag"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/logs"
	"example.com/leaderelection/cmd/leader/internal/settings"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/calendar"
)

// perFlag is the value of --per: a duration, or one of the sentinel values in [calendar.Units],
// which stand for hour, day, week and month.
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
		return errors.New("use a duration such as 12h, or replace --per with the job's schedule, such as --schedule '0 2 * * *'")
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

// asDuration returns --per as a duration. For a job with a schedule, that is half of the time
// between two runs.
func (o jobOptions) asDuration() time.Duration { return o.current().Per }

// current returns the period that this run belongs to, which is zero without a schedule.
func (o jobOptions) current() contract.Job {
	if o.schedule == nil {
		return contract.Job{Per: o.per}
	}
	job, _ := calendar.JobAt(o.schedule, o.requested) // validated by completePeriod
	return job
}

// completePeriod validates --schedule, --per, --due and the time zone, and sets o.schedule.
//
// If the flags contradict each other, the one whose source has higher precedence wins: the command
// line, then the environment, then the config file.
func (o *jobOptions) completePeriod(cmd *cobra.Command) error {
	schedule, per, due := cmd.Flags().Lookup("schedule"), cmd.Flags().Lookup("per"), cmd.Flags().Lookup("due")
	if !schedule.Changed || settings.Overrides(per, schedule) || settings.Overrides(due, schedule) {
		return o.completePer(per, due)
	}
	for _, other := range []*pflag.Flag{per, due} {
		if !settings.Overrides(schedule, other) {
			return fmt.Errorf("--schedule cannot be combined with --%s: remove --%[1]s, because the schedule determines when the job is due", other.Name)
		}
	}
	parsed, err := parseSchedule(o.crontab)
	if err == nil {
		_, err = calendar.JobAt(parsed, o.requested)
	}
	if err != nil {
		return fmt.Errorf("--schedule %q: %w", o.crontab, err)
	}
	o.schedule, o.per = parsed, leaderelection.PerSchedule
	return calendar.CheckLocalZone()
}

// commandLineAdvice replaces the remedies of package crontab that work only in Go.
var commandLineAdvice = strings.NewReplacer(
	"with leaderelection.WithLocation", "in the environment variable TZ",
	`an interval such as "@every 30s"`, "--per",
)

// parseSchedule is [crontab.Parse] with advice for the command line in its errors.
func parseSchedule(expression string) (leaderelection.Schedule, error) {
	if strings.HasPrefix(strings.TrimSpace(expression), "@every") {
		return nil, errors.New("the scheduler counts @every from its own start, so machines would disagree about its times; use five fields, or use --per")
	}
	schedule, err := crontab.Parse(expression)
	if err == nil {
		return schedule, nil
	}
	err = errors.Unwrap(err) // the caller names the flag and the expression
	err = errors.New(commandLineAdvice.Replace(err.Error()))
	switch fields := strings.Fields(expression); {
	case len(fields) == 0:
		err = fmt.Errorf("%w: check for an unset variable", err)
	case strings.HasPrefix(err.Error(), "remove the time zone"): // needs no further advice
	case strings.HasPrefix(fields[0], "@"):
		err = fmt.Errorf("%w; for a job without fixed times, use --per", err)
	case len(fields) != 5:
		err = fmt.Errorf("%w\n  Put the schedule in quotes, such as '0 2 * * *', or the shell splits it and replaces each * with file names", err)
	}
	return nil, err
}

// completePer is completePeriod for a job without --schedule. It derives --per from --due (for
// example, 23:30 implies a daily job), but only from a --due on the command line, because a config
// file or the environment can be shared by jobs with different schedules.
func (o *jobOptions) completePer(per, due *pflag.Flag) error {
	_, isUnit := calendar.Units[o.per]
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
		return errors.New("--schedule is required: repeat the job's schedule, such as --schedule '0 2 * * *', or use --per for a job without fixed times")
	case explicit && !isUnit:
		return fmt.Errorf("--due needs --per hour, day, week or month, not %v: omit --per, because --due implies the period", o.per)
	case !isUnit:
		return nil
	case isValid && implied != o.per && settings.Overrides(per, due):
		o.due = ""
	}
	var err error
	o.schedule, err = calendar.ForUnit(o.per, o.due)
	if err != nil {
		return fmt.Errorf("--due: %w", err)
	}
	if !o.dependsOnZone() {
		return nil
	}
	return calendar.CheckLocalZone()
}

// dependsOnZone reports whether the job's periods depend on the time zone.
func (o jobOptions) dependsOnZone() bool {
	usesUTCHours := o.per == leaderelection.PerHour && o.due == ""
	return o.schedule != nil && !usesUTCHours
}

// warnAboutCronZone logs a warning if the crontab sets another time zone than this process uses, in
// which case starts that are due can be skipped. A warning is all that is safe: Debian's cron
// passes CRON_TZ to its jobs but schedules them in the machine's zone, so under that cron it would
// be wrong to use the zone in CRON_TZ, or to fail because of it.
func (o jobOptions) warnAboutCronZone(output *logs.Output) {
	if name := os.Getenv("CRON_TZ"); name != "" && o.dependsOnZone() && !isZoneOf(o.requested, name) {
		output.UnbufferedLog().Warn("CRON_TZ differs from leader's time zone, so runs can be skipped; set TZ to the same value in the crontab, or remove CRON_TZ if your cron ignores it",
			"CRON_TZ", name, "own", o.requested.Format("MST"))
	}
}

// isZoneOf reports whether the named time zone shows the same time as the zone of now throughout
// the next year. Names cannot be compared, because the local zone often has none.
func isZoneOf(now time.Time, name string) bool {
	name = strings.TrimPrefix(name, ":")
	if name == strings.TrimPrefix(os.Getenv("TZ"), ":") {
		return true
	}
	if slices.Contains(calendar.NamesOfUTC, name) {
		name = "UTC"
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return false
	}
	for day := range 366 {
		at := now.AddDate(0, 0, day)
		_, own := at.Zone()
		if _, other := at.In(zone).Zone(); own != other {
			return false
		}
	}
	return true
}
