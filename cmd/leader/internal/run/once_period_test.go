//go:build unix

package run

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"example.com/leaderelection/internal/testkit/must"
)

func TestScheduleErrorsGiveAdviceForTheCommandLine(t *testing.T) {
	for expression, want := range map[string]string{
		" ":                         "unset variable",
		"0":                         "in quotes",
		"0 2 a.txt b.txt a.txt b.c": "file names",
		"*/10 * * * * *":            "use --per",
		"0 1 * * ? *":               "the year",
		"0 0 12 * * ?":              `"0 12 * * *"`,
		"@every 1h":                 "use --per",
		"CRON_TZ=UTC 0 2 * * *":     "environment variable TZ",
		"0 22 * * * Europe/Zagreb":  "environment variable TZ",
		"0 22 * * * MSK":            "environment variable TZ",
		"@daily UTC":                "environment variable TZ",
		"every day at 2 am":         `such as "0 2 * * 1-5"`,
		"60 * * * *":                "above maximum (59)",
	} {
		if _, err := parseSchedule(expression); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got error %v, want one with %q", expression, err, want)
		}
	}
}

func TestZonesAreComparedByTheirClocks(t *testing.T) {
	t.Setenv("TZ", "")
	london, err := time.LoadLocation("Europe/London")
	must.Succeed(t, err)
	winter := time.Date(2027, time.January, 1, 0, 0, 0, 0, london)
	for name, want := range map[string]bool{"Europe/London": true, "Europe/Lisbon": true, "UTC": false, "Asia/Tokyo": false, "Nowhere": false} {
		if got := isZoneOf(winter, name); got != want {
			t.Errorf("isZoneOf(London, %q) = %v, want %v", name, got, want)
		}
	}
}
