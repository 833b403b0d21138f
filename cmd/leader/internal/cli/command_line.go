package cli

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/leaderelection/cmd/leader/internal/settings"
)

// booleanWords lists the words that people mistakenly write after a switch (a boolean flag), as in
// "--quiet true". Some of these words, such as true and yes, are also the names of programs.
var booleanWords = []string{"true", "false", "yes", "no", "on", "off", "t", "f", "y", "n", "1", "0"}

// checkValues returns an error if a flag has taken the next flag or "--" as its value, as happens in
// "--key $UNSET --restart". A value after "=" is always meant. The line argument is the whole
// command line.
func checkValues(flags *pflag.FlagSet, line []string) error {
	for i := 1; i < len(line); i++ {
		flag := lastFlagOf(flags, line[i-1])
		// The user's command can have the same words, so they count only if the flag has the value.
		if flag == nil || flag.NoOptDefVal != "" || !hasValue(flag, line[i]) {
			continue
		}
		if taken := firstFlagOf(flags, line[i]); taken != "" {
			return fmt.Errorf("--%s has no value, so it took the %q that follows: check for an unset variable\n"+
				"  If that is the value, write --%[1]s=VALUE", flag.Name, taken)
		}
	}
	return nil
}

// hasValue reports whether value is the flag's value, or one of them.
func hasValue(flag *pflag.Flag, value string) bool {
	if list, isList := flag.Value.(pflag.SliceValue); isList {
		return slices.Contains(list.GetSlice(), value)
	}
	return flag.Value.String() == value
}

// firstFlagOf returns the flag or the "--" with which word starts, or "" if there is none. It omits
// the rest of word, which can be a secret.
func firstFlagOf(flags *pflag.FlagSet, word string) string {
	long, _, _ := strings.Cut(word, "=")
	switch name, isLong := strings.CutPrefix(long, "--"); {
	case word == "--", isLong && flags.Lookup(name) != nil:
		return long
	case len(word) > 1 && word[0] == '-' && flags.ShorthandLookup(word[1:2]) != nil:
		return word[:2]
	default:
		return ""
	}
}

// checkCommandLine detects command lines that parse correctly but would make leader run the wrong
// command. The line argument is the whole command line, and the command argument is its last part,
// the user's command.
//
// A definite mistake is returned as an error. If the user could have meant what they typed,
// checkCommandLine only logs a warning.
func checkCommandLine(cmd *cobra.Command, line, command []string, log func() *slog.Logger) error {
	if !settings.AppliesTo(cmd) || len(command) == 0 {
		return nil
	}
	flags := cmd.Flags()
	before := len(line) - len(command) - 1
	if before < 0 || len(command) == 1 || !slices.Contains(booleanWords, strings.ToLower(command[0])) {
		return nil
	}
	switch flag := switchOf(flags, line[before]); {
	case flag == nil:
	case slices.Contains(command, "--"):
		return fmt.Errorf("%s %s: a switch takes no separate value, so %q would run as the command: write --%s alone, or --%[4]s=false", line[before], command[0], command[0], flag.Name)
	default:
		log().Warn("word after a switch runs as the command; write the switch alone or with =false", "flag", "--"+flag.Name, "command", command[0])
	}
	return nil
}

// switchOf returns the boolean flag that word sets without a value, as in "--quiet" or "-q". It
// returns nil for any other word.
func switchOf(flags *pflag.FlagSet, word string) *pflag.Flag {
	flag := lastFlagOf(flags, word)
	if flag == nil || flag.Value.Type() != "bool" || !settings.OnCommandLine(flag) {
		return nil
	}
	return flag
}

// lastFlagOf returns the flag with which word ends, as in "--key" or "-qo", or nil if there is none.
func lastFlagOf(flags *pflag.FlagSet, word string) *pflag.Flag {
	switch name, isLong := strings.CutPrefix(word, "--"); {
	case isLong:
		return flags.Lookup(name)
	case strings.HasPrefix(word, "-") && !strings.Contains(word, "="):
		return flags.ShorthandLookup(word[len(word)-1:])
	default:
		return nil
	}
}
