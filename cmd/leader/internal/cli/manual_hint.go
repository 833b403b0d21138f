package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// rootModule is a placeholder until "make module" replaces it with the repository's address.
const rootModule = "example.com/leaderelection"

// manualHint says where to find the files that the help and the messages name by their path. Once the
// module is published, that includes a URL, because "go install" installs no manual.
func manualHint(module, version string) string {
	const local = "The manual is in docs/, in the source, the archive or /usr/share/doc/leader.\n"
	if !strings.HasPrefix(module, "github.com/") {
		return local
	}
	ref := "HEAD"
	if strings.HasPrefix(version, "v") && !strings.ContainsAny(version, "-+") { // only a release has a tag
		ref = version
	}
	return local + "It is also at https://" + module + "/tree/" + ref + "/docs\n"
}

// namesManual reports whether the help of cmd needs [manualHint].
func namesManual(cmd *cobra.Command) bool {
	return !cmd.HasParent() || strings.Contains(cmd.Long, "docs/")
}
