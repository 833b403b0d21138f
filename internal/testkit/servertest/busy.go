package servertest

import (
	"fmt"
	"os"
)

// IsBusy reports whether processes spent much of the last minute waiting for the CPU or the disk.
// Only Linux reports this; on other systems IsBusy assumes that they did.
func IsBusy() bool {
	for _, of := range []string{"cpu", "io"} {
		text, _ := os.ReadFile("/proc/pressure/" + of)
		var lately, before float64 // percent of the last ten seconds, and of the last minute
		if n, _ := fmt.Sscanf(string(text), "some avg10=%f avg60=%f", &lately, &before); n < 2 || max(lately, before) > 5 {
			return true
		}
	}
	return false
}
