package crontab

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var errTimeZone = errors.New("remove the time zone, and set it with leaderelection.WithLocation instead")

// explain replaces the error of an invalid expression if the mistake is a known one.
func explain(expression string, err error) error {
	fields := strings.Fields(expression)
	hasExtraField := len(fields) > 5 || (len(fields) == 2 && shorthands[fields[0]] != "")
	if hasExtraField && isTimeZone(fields[len(fields)-1]) {
		return errTimeZone
	}
	if unsupported := unsupportedSyntax(fields); unsupported != nil {
		return unsupported
	}
	if number, ok := errors.AsType[*strconv.NumError](err); ok {
		return fmt.Errorf("%q is not a valid value for its field: %s", number.Num, adviceOnFields)
	}
	// The parser (go-cron) treats any W, # or H as one of its syntax extensions, and its error
	// suggests enabling a parser option, which users of this package cannot do.
	if strings.Contains(err.Error(), " option") {
		return errors.New("a field has an invalid value: " + adviceOnFields)
	}
	return err
}

const adviceOnFields = `write the minute, hour, day of month, month and day of week, such as "0 2 * * 1-5" for 2:00 on weekdays`

// These patterns match the extensions of Quartz, AWS and Jenkins, which cron does not have.
var (
	nearestWeekday = regexp.MustCompile(`(?i)[\dL]W\b`)
	weekdayOfMonth = regexp.MustCompile(`(?i)\w#[\dL]|\dL\b`)
	hashedValue    = regexp.MustCompile(`\bH\b`)
)

// unsupportedSyntax returns an error if the fields use another scheduler's extension.
func unsupportedSyntax(fields []string) error {
	const dayOfMonth, dayOfWeek = 2, 4
	switch {
	case len(fields) != 5:
		return nil
	case nearestWeekday.MatchString(fields[dayOfMonth]):
		return errors.New("the nearest weekday (W) is not supported: " +
			"schedule the job for every day on which it can be due, such as 1-3 for 1W, and have the job check the date. " +
			`See also "The first working day of a month" in docs/reference/jobs.md`)
	case weekdayOfMonth.MatchString(fields[dayOfWeek]):
		return errors.New("a particular weekday of the month, such as 1#1 or 5L, is not supported: " +
			"schedule the job for that weekday in every week, and have the job check the date")
	case slices.ContainsFunc(fields, hashedValue.MatchString):
		return errors.New("a hashed value (H) is not supported: write a number instead, or a step such as */15")
	default:
		return nil
	}
}

// timeZone matches an assignment, a name such as Europe/Berlin, an abbreviation or an offset. It also
// covers names that the machine's database lacks.
var timeZone = regexp.MustCompile(`TZ=|^(?i:UTC|GMT|(Africa|America|Asia|Australia|Europe|Pacific)/)|^[A-Z]{1,3}T$|^[+-]\d\d:?\d\d$`)

func isTimeZone(field string) bool {
	if field == "SAT" {
		// SAT looks like a time zone, but is Saturday in the last of Quartz's six fields.
		return false
	}
	_, err := time.LoadLocation(field)
	return err == nil || timeZone.MatchString(field)
}

// adviceOnSixFields says how to write a schedule that has a sixth field. Six fields are not
// accepted as a schedule with seconds, because an accidental extra * would then turn a nightly job
// ("0 2 * * *") into an hourly one ("0 2 * * * *").
func adviceOnSixFields(fields []string) string {
	if len(fields) != 6 || strings.Trim(fields[0], "0123456789*/,-") != "" {
		return ""
	}
	if same, ok := withoutSeconds(fields); ok {
		return fmt.Sprintf("; remove the seconds: %q", same)
	}
	return "; remove the seconds at the start, or the year or time zone at the end. " +
		"Set a time zone with leaderelection.WithLocation. " +
		"Write weekdays as names, such as MON, because Quartz and AWS count Sunday as 1. " +
		`For less than a minute, use an interval such as "@every 30s"`
}

// withoutSeconds converts a schedule of six fields, the first of which is the seconds, to five
// fields. ok is false unless the result certainly has the same meaning.
func withoutSeconds(fields []string) (same string, ok bool) {
	isValid := func(five []string) bool {
		_, err := parse(strings.Join(five, " "))
		return err == nil
	}
	isAny := func(field string) bool { return field == "*" || field == "?" }
	const seconds, dayOfMonth, month, dayOfWeek = 0, 3, 4, 5
	switch {
	case fields[seconds] != "0", !isValid(fields[1:]):
	case fields[dayOfWeek] == "*" && isValid(fields[:5]):
		// The first five fields are a valid schedule too, so the extra field may be the last one: a
		// year, as on AWS, or an accidental *.
	case strings.ContainsAny(fields[month]+fields[dayOfWeek], "0123456789"):
		// Schedulers disagree on whether months and weekdays are numbered from 0 or from 1.
	case !isAny(fields[dayOfMonth]) && !isAny(fields[dayOfWeek]):
		// Both day fields are restricted. Some schedulers then require either of them to match, and
		// others require both.
	default:
		return strings.ReplaceAll(strings.Join(fields[1:], " "), "?", "*"), true
	}
	return "", false
}
