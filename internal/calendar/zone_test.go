package calendar_test

import (
	"testing"
	"time"

	"example.com/leaderelection/internal/calendar"
)

func TestCheckLocalZone(t *testing.T) {
	original := time.Local
	defer func() { time.Local = original }()
	fallback := time.FixedZone("UTC", 0) // what Go uses if it cannot load TZ
	for _, test := range []struct {
		tz      string
		local   *time.Location
		isValid bool
	}{
		{"Asia/Tokyo", fallback, false},
		{"Asia/Tokyo", time.FixedZone("Asia/Tokyo", 9*60*60), true},
		{"Asia/Tokyo", time.UTC, true},
		{":Etc/UTC", fallback, true},
	} {
		t.Setenv("TZ", test.tz)
		time.Local = test.local
		if err := calendar.CheckLocalZone(); (err == nil) != test.isValid {
			t.Errorf("TZ=%s with the local zone %v: got error %v, want valid = %t", test.tz, test.local, err, test.isValid)
		}
	}
}
