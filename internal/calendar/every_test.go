package calendar_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/calendar"
)

func TestEveryIsDueAtMultiplesSinceTheEpoch(t *testing.T) {
	dice, zone := rand.New(rand.NewPCG(1, 2)), time.FixedZone("IST", 19800)
	for range 1000 {
		interval := time.Second + time.Duration(dice.Int64N(1<<(1+dice.IntN(55))))
		now := time.Unix(0, dice.Int64N(1<<61)).In(zone)
		want := time.Unix(0, (now.UnixNano()/int64(interval)+1)*int64(interval))
		if got := calendar.Every(interval).Next(now); !got.Equal(want) || got.Location() != zone {
			t.Fatalf("Every(%v).Next(%v) = %v, want %v in the same zone", interval, now, got, want)
		}
	}
}

func TestEveryRejectsAnUnusableInterval(t *testing.T) {
	for interval, isValid := range map[time.Duration]bool{
		-time.Hour: false, 0: false, 5: false, time.Second - 1: false, time.Second: true, calendar.Horizon: true, calendar.Horizon + 1: false,
	} {
		_, err := calendar.JobAt(calendar.Every(interval), time.Now())
		if isValid != (err == nil) || err != nil && !strings.Contains(err.Error(), "from one second") {
			t.Errorf("Every(%v): got error %v; want valid = %t, or an error that names the limits", interval, err, isValid)
		}
	}
	if next := calendar.Every(0).Next(time.Now()); !next.IsZero() {
		t.Errorf("Every(0).Next = %v, want the zero time, which stops other schedulers", next)
	}
}
