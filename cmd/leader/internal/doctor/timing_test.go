package doctor

import (
	"math"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

func TestRoundTripsBesideTheHeartbeat(t *testing.T) {
	t.Parallel()
	const heartbeat = 3 * time.Second
	for _, test := range []struct {
		slowest time.Duration
		want    Status
		says    string
	}{
		{time.Millisecond, OK, "a renewal has 3s"},
		{500 * time.Millisecond, OK, "half within 100µs"},
		{501 * time.Millisecond, Warn, "6 round trips"},
		{2900 * time.Millisecond, Warn, "--heartbeat to 17.4s"},
		{3 * time.Second, Fail, "longer than a heartbeat, 3s"},
	} {
		readings := make([]reading, 10) // nine of which take so long
		for i := range readings {
			readings[i].heard = readings[i].sent.Add(100 * time.Microsecond)
		}
		readings[5].heard = readings[5].sent.Add(test.slowest)
		r := Result{Status: OK}
		judgeTrips(&r, readings, heartbeat)
		expect(t, r, test.want, test.says)
	}
}

func TestRatesOfClocks(t *testing.T) {
	t.Parallel()
	const ttl, margin = 10 * time.Second, time.Second
	here := time.Now()
	read := func(after time.Duration, width time.Duration, shown time.Duration) reading {
		return reading{sent: here.Add(after), heard: here.Add(after + width), shown: here.Add(time.Hour + shown)}
	}
	for _, test := range []struct {
		what  string
		width time.Duration
		shown time.Duration // after a second here
		want  Status
		says  string
	}{
		{"the same", time.Millisecond, time.Second, OK, "agree within 0.1 %"},
		{"slewed", time.Millisecond, 1005 * time.Millisecond, OK, "bear 11 %"},
		{"a little fast", time.Millisecond, 1050 * time.Millisecond, Warn, "5 % faster"},
		{"slow", time.Millisecond, 500 * time.Millisecond, Warn, "50 % slower"},
		{"too fast", time.Millisecond, 1200 * time.Millisecond, Fail, "20 % faster"},
		{"who knows", 200 * time.Millisecond, time.Second, Warn, "too long to tell"},
	} {
		slowest, fastest := rates([]reading{read(0, test.width, test.width/2), read(time.Second, test.width, test.shown+test.width/2)})
		r := Result{Status: OK}
		judgeRate(&r, slowest, fastest, ttl, margin)
		t.Log(test.what, r)
		expect(t, r, test.want, test.says)
	}
	if slowest, fastest := rates([]reading{read(0, 200*time.Millisecond, 0), read(time.Second, 200*time.Millisecond, 1200*time.Millisecond)}); math.Abs(slowest-1) > 1e-6 || math.Abs(fastest-1.5) > 1e-6 {
		t.Errorf("1.2 s there, in 0.8 to 1.2 s here: from %v to %v", slowest, fastest)
	}
}

func TestAnswerNamesAWrongClock(t *testing.T) {
	now := time.Now()
	for ahead, want := range map[time.Duration]string{time.Hour: "1h00m ahead of", -time.Hour: "1h00m behind", time.Minute: ""} {
		e := target{inspectedAt: now.Add(ahead), inspection: contract.Inspection{State: contract.State{Now: now, Term: 1}, Present: []contract.Presence{{ID: "a"}}}}
		if said := e.answer(nil).Cause; !strings.Contains(said, want) || want == "" && said != "" {
			t.Errorf("%v ahead: %q", ahead, said)
		}
	}
}
