package settings

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
)

// Qualify adds arguments to a command that cmd suggests, such as "leader resume --key nightly", so
// that it reaches the same store as cmd, or fails clearly. A command without arguments also gets the
// --key of cmd. Another program's command is returned unchanged.
//
// The argument is one command, not a message, because messages also contain users' text. Qualify
// never adds the store's URL, which can contain a password, but [stores.Placeholder] instead.
func Qualify(cmd *cobra.Command, command string) string {
	words := strings.SplitN(command, " ", 3)
	if !AppliesTo(cmd) || len(words) < 2 || words[0] != "leader" {
		return command
	}
	name, arguments := words[1], words[2:]
	suggested, _, err := cmd.Root().Find([]string{name})
	if err != nil {
		return command
	}
	// Only the user may choose the election that leader forget removes.
	if own := cmd.Flags().Lookup("key"); len(arguments) == 0 && takesOneKey(own) && takesOneKey(suggested.Flags().Lookup("key")) {
		arguments = []string{"--key", text.Argument(own.Value.String())}
	}
	words = slices.Concat(variables(cmd.Flags()), []string{"leader", name}, storeArguments(cmd.Flags(), suggested.Flags()), arguments)
	return text.Printable(strings.Join(words, " "))
}

func takesOneKey(key *pflag.Flag) bool { return key != nil && key.Annotations[CommandLineOnly] == nil }

// isReadElsewhere reports whether the invocation's output goes to a log, to cron's mail or to a web
// page, whose reader has other environment variables.
func isReadElsewhere(flags *pflag.FlagSet) bool { return flags.Lookup(LogFormatFlag) != nil }

// variables returns the shell assignments that must precede a suggested command.
func variables(flags *pflag.FlagSet) (assignments []string) {
	store := flags.Lookup("store")
	// The reader's variable would override the file. This invocation may have emptied it for that reason.
	_, isDefined := os.LookupEnv(VariableOf("store"))
	if isRegular(fileOf(store)) && (isDefined || isReadElsewhere(flags)) {
		assignments = append(assignments, VariableOf("store")+"=")
	}
	location := stores.Location{URL: store.Value.String()}
	for _, name := range location.Variables() {
		if value := os.Getenv(name); value != "" {
			assignments = append(assignments, name+"="+text.Argument(value))
		}
	}
	return assignments
}

// repeatedFlags lists the flags, other than --store, that a command needs to connect to the store or
// to join the election in the same way.
var repeatedFlags = slices.Concat(fileFlags, []string{"tls-server-name", "info-key", "replica-acks"})

// storeArguments returns the arguments that make a command with the suggested flags use the same
// store as the invocation with the given flags. It names even a default config file, because
// another user has another default.
func storeArguments(flags, suggested *pflag.FlagSet) (arguments []string) {
	config := fileOf(flags.Lookup("store"))
	for _, name := range repeatedFlags {
		flag := flags.Lookup(name)
		if flag == nil || !flag.Changed || suggested.Lookup(name) == nil {
			continue
		}
		if file := fileOf(flag); file != "" {
			config = file
			continue
		}
		value := flag.Value.String()
		if slices.Contains(fileFlags, name) {
			value = absolute(value)
		}
		arguments = append(arguments, "--"+name, text.Argument(value))
	}
	if needsPlaceholder(flags) {
		arguments = slices.Insert(arguments, 0, "--store", stores.Placeholder)
	}
	if isRegular(config) {
		arguments = slices.Insert(arguments, 0, "--"+configFlag, text.Argument(absolute(config)))
	}
	return arguments
}

// needsPlaceholder reports whether a command without --store could silently use another store.
func needsPlaceholder(flags *pflag.FlagSet) bool {
	store := flags.Lookup("store")
	switch origin := OriginOf(store); {
	case !store.Changed:
		return false
	case fileOf(store) != "":
		return !isRegular(fileOf(store)) // a pipe cannot be read again
	case !slices.Contains(storeVariables, origin): // the command line
		return true
	default:
		return isReadElsewhere(flags) || hasOtherStore(flags)
	}
}

// storeVariables lists the environment variables that can name the store.
var storeVariables = []string{VariableOf("store"), VariableOf(legacyStoreFlag), stores.RedisVariable}

// hasOtherStore reports whether the environment or a config file names a store that is not in use.
// A process cannot tell whether a variable was set only for its own invocation. Without that
// variable, the next command would use the other store, or else fail because it has none.
func hasOtherStore(flags *pflag.FlagSet) bool {
	files := defaultFiles()
	if config := flags.Lookup(configFlag); config.Changed {
		files = append(files, config.Value.String())
	}
	urls := make([]string, 0, len(storeVariables)+len(files))
	for _, name := range storeVariables {
		urls = append(urls, os.Getenv(name))
	}
	for _, file := range slices.DeleteFunc(files, func(path string) bool { return !isRegular(path) }) {
		url, _ := ReadStore(file) // a command fails clearly if its file is invalid
		urls = append(urls, url)
	}
	used := flags.Lookup("store").Value.String()
	return slices.ContainsFunc(urls, func(url string) bool { return cmp.Or(Unquote(strings.TrimSpace(url)), used) != used })
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// absolute returns a path that also works in another directory. It does not clean the path, because
// the meaning of ".." depends on symbolic links.
func absolute(path string) string {
	dir, err := os.Getwd()
	if err != nil || path == "" || filepath.IsAbs(path) {
		return path
	}
	return dir + string(filepath.Separator) + path
}
