//go:build !linux && !darwin

package cli

import (
	"fmt"

	"github.com/spf13/cobra"
)

// unsupportedCommand returns a placeholder for a command that needs signals, process groups or a
// clock that this operating system lacks. The placeholder fails with an error that names the
// supported platforms.
func unsupportedCommand(name, summary, platforms string) *cobra.Command {
	return &cobra.Command{
		Use:                name,
		Short:              summary + " (" + platforms + ")",
		DisableFlagParsing: true,
		Args:               cobra.ArbitraryArgs,
		RunE:               func(*cobra.Command, []string) error { return fmt.Errorf("leader %s runs only %s", name, platforms) },
	}
}
