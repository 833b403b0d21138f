// Package text decides what may be printed: no password, and no character that a terminal obeys.
package text

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

var (
	logins          = regexp.MustCompile(`://\S*@`)
	passwords       = regexp.MustCompile(`(password=)[^&\s"]*`)          // of a URL, for the sentinels
	quotedArguments = regexp.MustCompile(`, with args beginning with.*`) // of a command that Redis does not know, such as AUTH
	wordOrQuotation = regexp.MustCompile(`"(\\.|[^"\\])*"|[\w/-]+`)
)

// flags are those of leader for what the library calls otherwise.
var flags = map[string]string{
	"RedisKeyName": "--key", "RedisInfoKeyName": "--info-key", "InstanceID": "--id",
	"LockTTL": "--ttl", "HeartbeatInterval": "--heartbeat", "RetryInterval": "--retry",
	"WithReplicaAcks": "--replica-acks",
}

// NoSentinel is what go-redis says when no sentinel has told it where the master is.
const NoSentinel = "all sentinels specified in configuration are unreachable"

// WithFlags replaces the names of the library's settings in one of its messages by the matching
// flags. Those names are public API, so rewording a message does not affect this. Text in quotes is
// data and stays as it is. Do not pass other data, such as the name of an election.
func WithFlags(message string) string {
	return wordOrQuotation.ReplaceAllStringFunc(message, func(word string) string { return cmp.Or(flags[word], word) })
}

// Plain returns a message without passwords, and with the errors of go-redis's Sentinel client on
// one line. Each message passes through here, since messages end up in logs. It is the second line of
// defence: package stores doesn't quote URLs in the first place.
func Plain(message string) string {
	if strings.Contains(message, NoSentinel) { // then there is a line for each sentinel
		message = strings.NewReplacer(
			"redis: "+NoSentinel, "no sentinel names the master",
			"redis: nil", "this one knows no master of that name",
			"\n  ", "\n  ", // a hint of ours
			"\n", "; ",
		).Replace(message)
	}
	message = quotedArguments.ReplaceAllString(message, "")
	message = passwords.ReplaceAllString(message, "$1***")
	message = logins.ReplaceAllStringFunc(message, func(login string) string {
		if login == "://user:password@" { // an example of ours
			return login
		}
		return "://***@"
	})
	return strings.TrimPrefix(message, "leaderelection: ")
}

// Printable replaces what a terminal would obey, or can't show. Names come from the store, where anybody
// may have written them.
func Printable(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) || r == '\u200c' || r == '\u200d' { // which join letters, and emoji
			return r
		}
		return unicode.ReplacementChar
	}, name)
}

// Short is Printable for a column of a table, which one long name would make as wide for all.
func Short(name string) string {
	if runes := []rune(name); len(runes) > 60 {
		name = string(runes[:59]) + "…"
	}
	return Printable(name)
}

// PrintableLines is Printable for a message of several lines.
func PrintableLines(message string) string {
	lines := strings.Split(strings.ReplaceAll(message, "\t", "    "), "\n")
	for i, line := range lines {
		lines[i] = Printable(line)
	}
	return strings.Join(lines, "\n")
}

// Argument is a name in a command that people copy into a shell.
func Argument(name string) string {
	if plainArgument.MatchString(name) {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

var plainArgument = regexp.MustCompile(`^[\w./:@%+=-]+$`)

// OneLine joins the lines of a message.
func OneLine(message string) string { return strings.Join(strings.Fields(message), " ") }

// OfError returns an error of the library as it may be printed, on one line.
func OfError(err error) string { return Printable(OneLine(Plain(WithFlags(err.Error())))) }

// Wrap breaks a text into lines between words, not within a flag or the name of a key. Words that are longer
// than a line stay whole.
func Wrap(message string, width int) []string {
	lines, left := []string{""}, width
	for _, word := range strings.Fields(message) {
		last := len(lines) - 1
		length := utf8.RuneCountInString(word)
		switch {
		case lines[last] == "":
			lines[last] = word
			left -= length
		case length+1 <= left:
			lines[last] += " " + word
			left -= length + 1
		default:
			lines = append(lines, word)
			left = width - length
		}
	}
	return lines
}

// Time is a time as tables show it: exact, and how long ago.
func Time(t, now time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format("2006-01-02 15:04:05.000Z") + " (" + Ago(now.Sub(t)) + ")"
}

// Ago says how long ago something was, or in what time it will be.
func Ago(d time.Duration) string {
	if d < 0 {
		return "in " + Duration(-d)
	}
	return Duration(d) + " ago"
}

// Duration has as many digits as people need.
func Duration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return strconv.FormatInt(int64(d/day), 10) + " days"
	case d >= time.Hour:
		return fmt.Sprintf("%dh%02dm", d/time.Hour, d%time.Hour/time.Minute)
	case d >= time.Minute:
		return fmt.Sprintf("%dm%02ds", d/time.Minute, d%time.Minute/time.Second)
	case d >= time.Second:
		return fmt.Sprintf("%.1fs", d.Seconds())
	default:
		return fmt.Sprintf("%dms", d/time.Millisecond)
	}
}

// Program is what the leader of a term runs, or why it doesn't tell.
func Program(told string, term int64) string {
	switch {
	case term == 0:
		return "one without this library"
	case told == "":
		return "one with an old release of this library (v0.2.0 or earlier)"
	default:
		return told
	}
}
