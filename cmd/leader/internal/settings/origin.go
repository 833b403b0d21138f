package settings

import (
	"fmt"
	"regexp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/leaderelection/cmd/leader/internal/text"
)

// OriginOf returns the environment variable or config file setting that supplied the flag's value.
// It returns "" if the flag is unset or was set on the command line.
func OriginOf(flag *pflag.Flag) string {
	if names := flag.Annotations[originAnnotation]; len(names) > 0 {
		return names[0]
	}
	return ""
}

// OnCommandLine reports whether the flag was set on the command line.
func OnCommandLine(flag *pflag.Flag) bool { return flag.Changed && OriginOf(flag) == "" }

// IsSet reports whether any source has set the flag. Unlike flag.Changed, it is also true for a
// boolean that the environment or the config file sets to false.
func IsSet(flag *pflag.Flag) bool { return flag.Changed || OriginOf(flag) != "" }

// Overrides reports whether a was set by a source of higher precedence than b.
func Overrides(a, b *pflag.Flag) bool { return precedence(a) > precedence(b) }

func precedence(flag *pflag.Flag) int {
	switch {
	case !flag.Changed:
		return 0
	case OnCommandLine(flag):
		return 3
	case OriginOf(flag) == VariableOf(flag.Name):
		return 2
	default: // the config file
		return 1
	}
}

var flagName = regexp.MustCompile(`--([a-z][a-z-]*)`)

// ExplainOrigins appends a line to err for each flag that the message mentions and that was set by
// the environment or the config file. The line names the source of the value. ExplainOrigins
// returns nil if err is nil.
func ExplainOrigins(cmd *cobra.Command, err error) error {
	if err == nil {
		return nil
	}
	message := text.Plain(err.Error())
	seen := map[string]bool{}
	for _, match := range flagName.FindAllStringSubmatch(message, -1) {
		flag := cmd.Flags().Lookup(match[1])
		if flag == nil || seen[flag.Name] || OriginOf(flag) == "" {
			continue
		}
		seen[flag.Name] = true
		err = fmt.Errorf("%w\n  --%s was set by %s", err, flag.Name, OriginOf(flag))
	}
	return err
}
