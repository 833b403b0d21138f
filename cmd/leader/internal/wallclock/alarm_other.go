//go:build !linux

package wallclock

func setAlarm(int64) <-chan struct{} { return nil }
