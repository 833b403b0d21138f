package dashboard

import (
	"strings"
	"testing"
	"time"
)

var shortlyAfterMidnight = time.Date(2027, 1, 6, 0, 10, 0, 0, time.UTC)

// Each of these lines is from 2027-01-05 21:54:30 UTC.
var linesWithSeconds = []string{
	"21:54:30",
	"21:54:30 utc",
	"10:54:30+13:00",
	"2027/01/05 21:54:30 INFO leading instance=w-c",
	"2027/01/05 21:54:30 leading",
	"2027/01/05 21:54:30 GET /healthz",
	"2027/01/05 21:54:30 [MQTT] connected",
	"2027/01/05 21:54:30 REST server started",
	"2027/01/05 21:54:30 JWT expired",
	"web-1 | 2027/01/05 21:54:30 -15 retries",
	"2027-01-05 21:54:30 UTC -5 retries",
	"2027-01-05 21:54:30 -10.5 drift",
	"2027-01-05T21:54:30Z +12 jobs",
	"2027-01-05 23:54:30 GMT+2",
	"2027-01-05 14:54:30 -07 [123] LOG: checkpoint",
	"2027-01-06 10:54:30 +1300 NZDT",
	"<13>1 2027-01-06T03:24:30+05:30 vm leader",
	"Tue Jan  5 21:54:30 UTC 2027",
	"Jan  5 21:54:30 vm leader[17]: leading",
	"Jan  5 21:54:30 am-web-1 leader[17]: leading",
	"Jan  5 21:54:30 pm.example.com leader[17]: leading",
	"Jan  5 21:54:30 gmt-1 leader[17]: leading",
	"Jan  5 21:54:30 CET-WEB leader[17]: leading",
	`{"msg":"lease until 2020-01-05T17:00:00Z","time":"2027-01-05T21:54:30Z"}`,
	`web-1 | {"msg":"until 2020-01-05T17:00:00Z","time":"2027-01-05T21:54:30Z"}`,
	`{"time":"2027-01-05T21:54:30Z","ts":"2020-01-05T17:00:00Z"}`,
	`{"ts":"2027-01-05T21:54:30Z","time":"12ms"}`,
	`2027/01/05 21:54:30 got event {"time":"2020-01-04T09:00:00Z"}`,
	"10.0.0.5:6379 2027-01-05 21:54:30",
	"app.log.1:123:2027/01/05 21:54:30 leading",
}

func expectMoment(t *testing.T, line, want string) {
	t.Helper()
	found, err := parseMoment(line, shortlyAfterMidnight)
	got := time.UnixMilli(found.From).UTC().Format("2006-01-02 15:04:05.000 to ") + time.UnixMilli(found.To).UTC().Format("05.000")
	if err != nil || got != want {
		t.Errorf("%q: got %s and the error %v, want %s", line, got, err, want)
	}
}

func TestMomentIsFoundInALineOfALog(t *testing.T) {
	for _, line := range linesWithSeconds {
		expectMoment(t, line, "2027-01-05 21:54:30.000 to 30.999")
	}
}

func TestMomentIsASpanOfItsPrecision(t *testing.T) {
	for line, want := range map[string]string{
		"9:05":                               "2027-01-05 09:05:00.000 to 59.999",
		"2027-01-05 21:54:30,4":              "2027-01-05 21:54:30.400 to 30.499",
		"21:54:30.456Z no leader":            "2027-01-05 21:54:30.456 to 30.456",
		"2027/01/05 21:54:30.456789 INFO":    "2027-01-05 21:54:30.456 to 30.456",
		"2027-01-05T21:54:30.4567890123456Z": "2027-01-05 21:54:30.456 to 30.456",
	} {
		expectMoment(t, line, want)
	}
}

func TestMomentWithoutADateOrYearIsTheMostRecent(t *testing.T) {
	for line, want := range map[string]string{
		"0:10":                         "2027-01-06 00:10:00.000 to 59.999",
		"0:11":                         "2027-01-05 00:11:00.000 to 59.999",
		"16:05-08:00":                  "2027-01-06 00:05:00.000 to 59.999",
		"Dec 31 23:59:59 vm cron: ran": "2026-12-31 23:59:59.000 to 59.999",
		"Tue Jan  5 09:00:00 UTC 2021": "2021-01-05 09:00:00.000 to 00.999",
	} {
		expectMoment(t, line, want)
	}
}

func TestMomentIsNotGuessed(t *testing.T) {
	for want, lines := range map[string][]string{
		"enter it like": {
			"", "yesterday 9:05", "12:345", "9:05 p.m.", "Jan 5 9:05:00 PM done", "10:30 04/01/2027", "04.01.2027 22:09:10", "4 Jan 2027 22:09",
			"I0105 16:01:02.123456 lease until 2027-01-05T17:00:00Z",
			`{"ts":1799164862.5,"until":"2027-01-05T17:00:00Z"}`,
		},
		"does not exist": {
			"25:00", "9:61", "2026-02-30 12:00", "2026-13-01 12:00", "2027-01-05 24:00:00", "Feb 30 12:00:00 vm cron: ran",
			"2027-01-05T12:00:00+25:00", "2027-01-05 12:00:00 +0175 INFO", "12:00 UTC+5.5",
		},
		"is not known": {
			"9:05 CET", "9:05 cest", "9:05 IRST", "Tue Jan  5 21:54:30 CET 2027", "2027-01-05 21:54:30.123 AEDT [123] LOG: checkpoint",
			"2027-01-05 21:54:30 (MSK) done", "2027-01-05 21:54 Europe/Berlin", "2027-01-05 21:54:30 SGT: done",
		},
	} {
		for _, line := range lines {
			if got, err := parseMoment(line, shortlyAfterMidnight); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: got %+v and the error %v, want an error with %q", line, got, err, want)
			}
		}
	}
}

func FuzzParseMoment(f *testing.F) {
	for _, line := range linesWithSeconds {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		got, err := parseMoment(line, shortlyAfterMidnight)
		if length := got.To - got.From; err == nil && (length < 0 || length >= time.Minute.Milliseconds()) {
			t.Errorf("%q: got %+v, want a span of at most a minute", line, got)
		}
	})
}
