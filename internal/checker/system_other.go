//go:build darwin || windows

package checker

import "time"

func sleepPrecisely(d time.Duration) { time.Sleep(d) }
