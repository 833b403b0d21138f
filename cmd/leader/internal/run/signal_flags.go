//go:build unix

package run

import (
	"fmt"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/settings"
)

// signalOptions holds the flags that choose how the command is asked to exit.
type signalOptions struct {
	stopName   string
	onLoseName string
	mainOnly   bool

	stop   syscall.Signal // stopName parsed
	onLose syscall.Signal // onLoseName parsed
}

func (o *signalOptions) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&o.stopName, "stop-signal", "term",
		"`SIGNAL` on which the command exits gracefully, such as QUIT for nginx; any but term implies --signal-main-only")
	settings.CompleteValues(cmd, "stop-signal", "term", "int", "hup", "quit", "usr1", "usr2", "winch")
	flags.StringVar(&o.onLoseName, "on-lose", "term",
		"`SIGNAL` to send to the command when the lease is lost: term, kill, or a name such as USR1; --stop-signal changes the default")
	settings.CompleteValues(cmd, "on-lose", "term", "kill", "int", "hup", "quit", "usr1", "usr2")
	flags.BoolVar(&o.mainOnly, "signal-main-only", false, "signal only the command's main process, for a command that stops its own child processes")
}

// complete validates the flags, and fills in what follows from --stop-signal.
func (o *signalOptions) complete(cmd *cobra.Command) (err error) {
	// The signal must stop this process too, so it has to be one that this process handles.
	o.stop, err = parseSignal(o.stopName)
	if err != nil || !slices.Contains(handledSignals, o.stop) {
		return fmt.Errorf("--stop-signal %s: use TERM, INT, HUP, QUIT, USR1, USR2 or WINCH", o.stopName)
	}
	if !cmd.Flags().Changed("on-lose") {
		o.onLoseName = o.stopName
	}
	o.onLose, err = parseSignal(o.onLoseName)
	if err != nil {
		return fmt.Errorf("--on-lose %s: %w", o.onLoseName, err)
	}
	// Send any stop signal other than SIGTERM only to the main process, because it can mean
	// something else to the command's children. For example, SIGQUIT stops PHP-FPM gracefully, but
	// kills a program that a PHP-FPM worker has started for its request.
	o.mainOnly = o.mainOnly || o.stop != syscall.SIGTERM
	return nil
}
