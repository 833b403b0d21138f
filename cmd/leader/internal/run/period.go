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
		return errors.New("use hour, day, week, month, or a duration such as 5m or 12h")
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

// completePeriod validates --per, --due and the time zone.
func (o *jobOptions) completePeriod(cmd *cobra.Command) error {
	due := cmd.Flags().Lookup("due")
	switch {
	case o.per == 0:
		return errors.New("--per is required: specify how often the job is due, such as --per day")
	case due.Changed && o.due == "":
		return errors.New("--due is empty: specify when the job is due, such as 23:30, or omit the flag")
	case !o.byCalendar() && due.Changed && settings.OriginOf(due) == "":
		return fmt.Errorf("--due needs --per hour, day, week or month, not %v", o.per)
	case !o.byCalendar():
		o.due = "" // a config file can be shared with other jobs
		return nil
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
