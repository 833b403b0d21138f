package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/run"
	"example.com/leaderelection/cmd/leader/internal/screen"
	"example.com/leaderelection/cmd/leader/internal/text"
)

// addReference makes "leader help COMMAND" print the rest of the command's manual page after its
// help, because go install installs no manual pages.
func addReference(help *cobra.Command) {
	help.Short = "Show the full reference of a command"
	help.PostRunE = func(_ *cobra.Command, args []string) error {
		cmd, _, err := help.Root().Find(args)
		if err != nil {
			return err
		}
		out := help.OutOrStdout()
		_, err = fmt.Fprint(out, formatReference(cmd.Annotations[run.ManualAnnotation], screen.TextWidth(out)))
		return err
	}
}

// formatReference lays out the Markdown of a command's manual page (see [run.ManualAnnotation]) for
// a terminal of the given width.
func formatReference(markdown string, width int) string {
	var out strings.Builder
	write := func(indent, paragraph string) {
		for _, line := range text.Wrap(paragraph, width-len(indent)) {
			out.WriteString(indent + line + "\n")
		}
	}
	for block := range strings.SplitSeq(markdown, "\n\n") {
		if block == "" {
			continue
		}
		out.WriteString("\n")
		if heading, ok := strings.CutPrefix(block, "# "); ok {
			write("", heading)
			continue
		}
		paragraph, definition, isTerm := strings.Cut(block, "\n: ")
		write("  ", paragraph)
		if isTerm {
			write("      ", definition)
		}
	}
	return out.String()
}
