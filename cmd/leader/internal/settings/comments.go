package settings

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"

	"github.com/spf13/pflag"
)

// comment matches the start of a comment after a value in an environment file. A shell drops such a
// comment, but systemd and Docker keep it. After a quoted value, systemd removes the space before
// the #.
var comment = regexp.MustCompile(`\s#|#\s`)

// checkComment returns an error if the value of an environment variable ends in a comment. The error
// omits the value, which can contain a password.
func checkComment(variable string) error {
	if !comment.MatchString(os.Getenv(variable)) {
		return nil
	}
	return fmt.Errorf("%s contains a comment, which systemd and Docker keep as part of the value: "+
		"move the comment to its own line", variable)
}

// checkComments applies checkComment to the variables that have selected the election or the store.
// With a comment, they would select another election than on a machine whose shell reads the same
// file, and both machines would lead.
func checkComments(flags *pflag.FlagSet) error {
	var variables []string
	for _, name := range []string{"key", "info-key", "store"} {
		flag := flags.Lookup(name)
		// A parent leader command sets LEADER_KEY to the exact name of its election.
		isFromParent := name == "key" && os.Getenv("LEADER_TERM") != ""
		if flag != nil && !isFromParent {
			variables = append(variables, OriginOf(flag)) // any other origin names no variable
		}
	}
	if store := flags.Lookup("store"); store != nil {
		location := store.Value.(storeFlag).location
		variables = append(variables, slices.Sorted(maps.Keys(location.Variables()))...)
	}
	for _, variable := range variables {
		if err := checkComment(variable); err != nil {
			return err
		}
	}
	return nil
}
