package calendar

import (
	"fmt"
	"time"
)

// Every is a [Schedule] that is due at each multiple of a duration since the Unix epoch.
type Every time.Duration

// Next implements [Schedule]. It returns the zero time if the duration is not positive.
func (e Every) Next(t time.Time) time.Time {
	interval := time.Duration(e)
	if interval <= 0 {
		return time.Time{}
	}
	// Truncate counts from the year 1, so shift t by the epoch's position within an interval.
	epoch := time.Unix(0, 0)
	offset := epoch.Sub(epoch.Truncate(interval))
	return t.Add(-offset).Truncate(interval).Add(offset).Add(interval)
}

func (e Every) check() error {
	if interval := time.Duration(e); interval < time.Second || interval > Horizon {
		return fmt.Errorf("crontab.Every(%v): use an interval from one second to ten years, such as 5*time.Minute", interval)
	}
	return nil
}
