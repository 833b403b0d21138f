package cli

import (
	"errors"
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

// checkCommandLine detects command lines that parse correctly but would make leader run the wrong
// command or join the wrong election. The line argument is the whole command line, and the command
// argument is its last part, the user's command.
//
// A definite mistake is returned as an error. If the user could have meant what they typed,
// checkCommandLine only logs a warning.
func checkCommandLine(cmd *cobra.Command, line, command []string, log func() *slog.Logger) error {
	if !settings.AppliesTo(cmd) || len(command) == 0 {
		return nil
	}
	flags := cmd.Flags()
	if key := flags.Lookup("key"); settings.OnCommandLine(key) && key.Value.String() == "--" {
		return errors.New(`--key has no value, so it took the "--" that follows: name the election, and check for an unset variable`)
	}
	flags.Visit(func(flag *pflag.Flag) {
		value := flag.Value.String()
		name, hasDashes := strings.CutPrefix(value, "--")
		name, _, _ = strings.Cut(name, "=")
		if hasDashes && (name == "" || flags.Lookup(name) != nil) {
			log().Warn("flag took the next argument as its value; check for an unset variable", "flag", "--"+flag.Name, "value", "--"+name)
		}
	})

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
	var flag *pflag.Flag
	switch name, isLong := strings.CutPrefix(word, "--"); {
	case isLong:
		flag = flags.Lookup(name)
	case strings.HasPrefix(word, "-") && !strings.Contains(word, "="):
		flag = flags.ShorthandLookup(word[len(word)-1:])
	}
	if flag == nil || flag.Value.Type() != "bool" || !settings.OnCommandLine(flag) {
		return nil
	}
	return flag
}
