package calendar

import (
	"strconv"
	"strings"
	"time"
)

// hints holds text that follows the example in the error for an invalid due time.
var hints = map[time.Duration]string{Month: ", with a day from 1 to 28"}

// parseDue parses a due time and returns its wall-clock offset from the start of the period.
func parseDue(per time.Duration, due string) (after time.Duration, ok bool) {
	words := strings.Fields(due)
	days := 0
	switch {
	case due == "":
		return 0, true
	case len(words) == 1 && per == Hour && words[0][0] == ':':
		words[0] = "0" + words[0]
	case len(words) == 1 && per == Day:
	case len(words) == 2 && per == Week:
		days = weekday(words[0])
	case len(words) == 2 && per == Month:
		day, _ := strconv.Atoi(words[0]) // an invalid number yields a value that is rejected below
		days = max(day, 0) - 1
	default:
		return 0, false
	}
	at, err := time.Parse("15:04", words[len(words)-1])
	return time.Duration((days*24+at.Hour())*60+at.Minute()) * time.Minute, err == nil && days >= 0 && days < 28
}

// weekday parses the name of a day and returns its index, with Monday as 0. It returns -1 for any
// other word.
func weekday(word string) int {
	for day := range time.Weekday(7) {
		if strings.EqualFold(word, day.String()) || strings.EqualFold(word, day.String()[:3]) {
			return sinceMonday(day)
		}
	}
	return -1
}
