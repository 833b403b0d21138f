package dashboard

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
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
	"10.0.0.5:22 2027-01-05 21:54:30",
	"2027-01-05 22:54:30 +0100 started",
	"2027-01-05 11:54:30 -10 [123] LOG: checkpoint",
	"[2027-01-06 07:54:30 +1000] [7] [INFO] Booting worker",
	"2027-01-06 07:54:30 +10:00 started",
	"2027-01-05 22:54:30 (UTC+01:00)",
	"23:54:30 +2",
	"2027/01/05 21:54:30 +1200 rows imported",
	"2027/01/05 21:54:30 +100 Rows imported",
	"2027/01/05 21:54:30 -10 credits",
	"2027/01/05 21:54:30 -12% load",
	"2027-01-05 21:54:30-7-INFO-sent",
	"2027-01-05 21:54:30-12-INFO-sent",
	"decoder 1 21:54:30 started",
	"1799186070",
	"2027-01-05 21:54:30  -10 retries",
	"2027/01/05 21:54:30  -10 EUR",
	"2027-01-05 23:54:30\tUTC+2\tleading",
	"2027-01-05 22:54:30  GMT+0100 leading",
	`{"message":"retry at 2027-01-08 10:00:00","user":{"id":1},"timestamp":1799186070}`,
	"2027-01-05 21:54:30\t+12\t200",
	"2027-01-05 21:54:30   -11   INFO",
	"2027-01-05 21:54:30 UTC -10 EUR",
	`{"msg":"until 17:00","user":{"id":1},"time":"2027-01-05T21:54:30Z"}`,
	"2027-01-05 21:54:30 2027-01-05 21:54:30,431 INFO a collector has added its own time",
	"21:54:30 2027-01-05",
	"2027-01-06 07:54:30 +10 postgres@db LOG: checkpoint",
	"2027-01-06 07:54:30 +1000 Started GET",
	"2027/01/06 07:54:30 +1000 web-1 started",
	"2027/01/05 21:54:30 -10 EUR refunded",
	"2027/01/05 21:54:30 -10, retrying",
	"2027/01/05 21:54:30 +12 -3 lines changed",
	`{"date":"2027-01-05T21:54:30Z","order":{"timestamp":1700000000}}`,
	`2001:db8::1:25 - - [05/Jan/2027:21:54:30 +0000] "GET /"`,
	`2a01:4f8:c17:52e1::1 - - [05/Jan/2027:22:54:30 +0100] "GET / HTTP/1.1" 200 1`,
	`2001:db8:10:20:30::1 - - [05/Jan/2027:22:54:30 +0100] "GET / HTTP/1.1" 200 1`,
	"web-1:22 2027-01-05 21:54:30",
	"2027-01-05 21:54:30::DEBUG::started",
}

// spanOf returns the first and the last instant of a moment whose zone is UTC or an offset. It assumes
// the date and the zone as page/moment.js does by default.
func spanOf(m moment, now time.Time) (from, to time.Time, err error) {
	layout := "15:04:05.000"[:len(m.Time)]
	offset := strings.Replace(cmp.Or(m.Zone, "UTC"), "UTC", "Z", 1)
	date := cmp.Or(m.Date, now.UTC().AddDate(0, 0, 1).Format(time.DateOnly))
	from, err = time.Parse(time.DateOnly+layout+"Z07:00", date+m.Time+offset)
	for m.Date == "" && from.After(now) {
		from = from.Add(-24 * time.Hour)
	}
	units := map[int]time.Duration{5: time.Minute, 8: time.Second, 10: 100 * time.Millisecond, 11: 10 * time.Millisecond, 12: time.Millisecond}
	return from, from.Add(units[len(m.Time)] - time.Nanosecond), err
}

func expectMoment(t *testing.T, line, want string) {
	t.Helper()
	found, err := parseMoment(line, shortlyAfterMidnight)
	from, to, spanErr := spanOf(found, shortlyAfterMidnight)
	got := from.UTC().Format("2006-01-02 15:04:05.000 to ") + to.UTC().Format("05.000")
	if err != nil || spanErr != nil || got != want {
		t.Errorf("%q: got %+v, which is %s, and the error %v, want %s", line, found, got, err, want)
	}
}

// expectFields checks the date, the time and the zone of each line. A question mark stands for a
// missing date, or follows an assumed year.
func expectFields(t *testing.T, lines map[string]string) {
	t.Helper()
	for line, want := range lines {
		m, err := parseMoment(line, shortlyAfterMidnight)
		if m.Date == "" || m.IsYearAssumed {
			m.Date += "?"
		}
		if got := strings.TrimSpace(m.Date + " " + m.Time + " " + m.Zone); err != nil || got != want {
			t.Errorf("%q: got %q and the error %v, want %q", line, got, err, want)
		}
	}
}

func TestMomentIsFoundInALineOfALog(t *testing.T) {
	for _, line := range linesWithSeconds {
		expectMoment(t, line, "2027-01-05 21:54:30.000 to 30.999")
	}
}

func TestAnIPv6ClientIsNeverTakenForTheTime(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		address := [16]byte{0x2a, 0x01}
		for i := 2; i < len(address); i++ {
			if i%2 == 1 || random.IntN(2) == 0 { // short groups look most like a time
				address[i] = byte(random.UintN(256))
			}
		}
		line := netip.AddrFrom16(address).String() + ` - - [05/Jan/2027:22:54:30 +0100] "GET / HTTP/1.1" 200 1`
		expectMoment(t, line, "2027-01-05 21:54:30.000 to 30.999")
	}
}

func TestATimeAfterADateWinsOverALaterOneWithSeconds(t *testing.T) {
	expectFields(t, map[string]string{
		"2027-01-09 20:23 backup finished in 00:05:12":    "2027-01-09 20:23",
		"Jan  5 20:23 CET lease until 2027-01-06 9:00:00": "2027-01-05? 20:23 CET",
		"20:23:45 next backup at 2027-01-10 20:00":        "? 20:23:45",
	})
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

func TestMomentWithoutAYearIsTheMostRecent(t *testing.T) {
	expectFields(t, map[string]string{
		"Dec 31 23:59:59 vm cron: ran": "2026-12-31? 23:59:59",
		"Jan  7 01:00:00 vm cron: ran": "2027-01-07? 01:00:00",
		"Jan  8 01:00:00 vm cron: ran": "2026-01-08? 01:00:00",
		"Tue Jan  5 09:00:00 UTC 2021": "2021-01-05 09:00:00 UTC",
	})
}

func TestLinesOfRealProgramsAreRead(t *testing.T) {
	expectFields(t, map[string]string{
		"Jan 08, 2027 8:11:40 PM J main":                           "2027-01-08 20:11:40", // java.util.logging
		"20:11:41.431 [main] INFO app - logback started as java-b": "? 20:11:41.431",
		"20:11:42.804 [main] ERROR app - log4j2 started as java-b": "? 20:11:42.804",
		"2027-01-09 03:54:45,658 WARNING started":                  "2027-01-09 03:54:45.658", // Python's logging
		"7313:C 09 Jan 2027 03:54:45.987 # Redis version=7.0.15":   "2027-01-09 03:54:45.987",

		// Java's Date and ZonedDateTime, Python's ctime, and JavaScript's Date
		"Sat Jan 09 03:54:45 CET 2027":                                       "2027-01-09 03:54:45 CET",
		"2027-01-09T03:54:45.470410132+01:00[Europe/Berlin]":                 "2027-01-09 03:54:45.470 +01:00",
		"Sat Jan  9 03:54:45 2027":                                           "2027-01-09 03:54:45",
		"Sat Jan 09 2027 03:54:45 GMT+0100 (Central European Standard Time)": "2027-01-09 03:54:45 +01:00",
		"1/9/2027, 3:54:45 AM":                                               "? 03:54:45",

		// The date command
		"Sat, 09 Jan 2027 03:54:45 +0100": "2027-01-09 03:54:45 +01:00",
		"Sat Jan  9 06:54:45 +04 2027":    "2027-01-09 06:54:45 +04:00",
		"Fri Jan  8 16:54:45 HST 2027":    "2027-01-08 16:54:45 HST",
	})
}

func TestATimeIsReadWhateverSurroundsIt(t *testing.T) {
	expectFields(t, map[string]string{
		"Jan 08, 2027 12:11:40\u202fAM J main":                   "2027-01-08 00:11:40",
		"08-Jan-2027 20:11:41.431 INFO [main] started":           "2027-01-08 20:11:41.431",
		"20:11:41,431 INFO started":                              "? 20:11:41.431",
		`[08/Jan/2027 20:11:41] "GET / HTTP/1.1" 200`:            "2027-01-08 20:11:41",
		`::1 - - [08/Jan/2027:20:11:41 +1000] "GET / HTTP/1.1"`:  "2027-01-08 20:11:41 +10:00",
		"I0108 20:11:41.431000 lease until 2027-01-05T17:00:00Z": "? 20:11:41.431",
		`{"ts":1799164862.5,"until":"2027-01-05T17:00:00Z"}`:     "2027-01-05 16:01:02.5 UTC",
		`{"level":30,"time":1799164862431,"msg":"at 17:00"}`:     "2027-01-05 16:01:02.431 UTC",
		`{"time": 0.25, "asctime": "2027-01-05 16:01:02,431"}`:   "2027-01-05 16:01:02.431",
		"January 8, 2027 @ 20:11:41.431":                         "2027-01-08 20:11:41.431",
		"[GIN] 2027/01/08 - 20:11:41 | 200 |":                    "2027-01-08 20:11:41",
		"04.01.2027 22:09:10":                                    "? 22:09:10",
		"10:30 04/01/2027":                                       "? 10:30",
		"yesterday 12:05 p.m. EST":                               "? 12:05 EST",
		"Jan  5 21:54:30 am leader[17]: leading":                 "2027-01-05? 21:54:30",
	})
}

func TestTextThatMayBeAZoneIsPassedOn(t *testing.T) {
	expectFields(t, map[string]string{
		"2027-01-05 21:54:30\tCET\tdone":     "2027-01-05 21:54:30 CET",
		"2027-01-05 21:54:30 Z":              "2027-01-05 21:54:30 Z",
		"2027-01-05 21:54:30 +10 myhost app": "2027-01-05 21:54:30 +10",
		"9:05 cest":                          "? 09:05 CEST",
		"Active: active (running) since Tue 2027-01-05 22:54:30 CET; 1h ago": "2027-01-05 22:54:30 CET",
		"It failed at 2027-01-05 22:54:30 CET.":                              "2027-01-05 22:54:30 CET",
		"2027-01-05 21:54:30.123 AEDT [123] LOG: checkpoint":                 "2027-01-05 21:54:30.123 AEDT",
		"2027-01-05 21:54:30 (MSK) done":                                     "2027-01-05 21:54:30 MSK",
		"2027-01-05 21:54:30 SGT: done":                                      "2027-01-05 21:54:30 SGT",
		"2027-01-05 21:54 Europe/Berlin done":                                "2027-01-05 21:54 Europe/Berlin",
		"2027-01-05 21:54:30 +1000 started":                                  "2027-01-05 21:54:30 +1000",
		"2027-01-05T12:00:00+25:00":                                          "2027-01-05 12:00:00 +25:00",
		"12:00 UTC+5.5":                                                      "? 12:00 UTC+5.5",
	})
}

func TestMomentIsNotGuessed(t *testing.T) {
	for want, lines := range map[string][]string{
		"no time of day": {"", "12:345", "25:00", "9:61", "10.0.0.5:6379", `{"time": 0.25}`},
		"does not exist": {"2026-02-30 12:00", "2026-13-01 12:00", "2027-01-05 24:00:00", "12:30:61", "Feb 30 12:00:00 vm cron: ran"},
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
		if got, err := parseMoment(line, shortlyAfterMidnight); err == nil {
			got.Zone = ""
			got.Date = ""
			from, to, err := spanOf(got, shortlyAfterMidnight)
			if length := to.Sub(from); err != nil || length < 0 || length >= time.Minute {
				t.Errorf("%q: got %+v and the error %v, want a span of at most a minute", line, got, err)
			}
		}
		got, err := parseMoment("21:54:30 "+line, shortlyAfterMidnight)
		if err != nil || got.Time != "21:54:30" {
			t.Errorf("before %q: got %+v and the error %v, want the time 21:54:30", line, got, err)
		}
	})
}
