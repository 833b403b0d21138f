// Command leader runs elections from the command line. See "leader --help".
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/redis/go-redis/v9"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/leaderelection/cmd/leader/internal/logs"
	"example.com/leaderelection/cmd/leader/internal/screen"
)

// The exit statuses of leader itself are those of env(1) and docker: a script can tell them from the
// statuses of the command that leader runs.
const (
	statusNobody        = 1   // of a question: nobody leads
	statusLate          = 1   // of a question: a job has failed, or is overdue
	statusUnfit         = 1   // of doctor: a check has failed
	statusWaited        = 124 // not elected within --wait; timeout(1) says the same
	statusFailed        = 125 // leader itself failed
	statusNotExecutable = 126 // the command was found but cannot be executed
	statusNotFound      = 127 // the command was not found
	statusSignalled     = 128 // plus n: the command was killed by signal n
)

func main() {
	redis.SetLogger(redisLog{slog.New(slog.DiscardHandler)}) // the error of leader says it once
	cmd, err := newRootCommand().ExecuteC()
	status := exitStatus(logs.Stderr(), logs.Current(), tellOrigins(cmd, err))
	logs.Stderr().Flush()
	held.end(status != 0)
	os.Exit(status)
}

// exitStatus returns the exit status for an error, and prints the error. Nothing else prints it.
func exitStatus(w io.Writer, style logs.Style, err error) int {
	if err == nil {
		return 0
	}
	if message := strings.TrimRight(err.Error(), "\n"); message != "" {
		logs.Failure(w, style, message)
	}
	if s, ok := errors.AsType[*statusError](err); ok {
		return s.status
	}
	return statusFailed
}

// statusError ends leader with a status of its own. Without err, nothing is printed.
type statusError struct {
	status int
	err    error
}

func (s *statusError) Error() string {
	if s.err == nil {
		return ""
	}
	return s.err.Error()
}

func (s *statusError) Unwrap() error { return s.err }

// exitWith returns an error that ends leader silently with status, or nil for 0.
func exitWith(status int) error {
	if status == 0 {
		return nil
	}
	return &statusError{status: status}
}

// redisLog passes on what go-redis says of each broken connection, for --verbose. The election itself
// reports once that the store doesn't answer.
type redisLog struct{ logger *slog.Logger }

func (l redisLog) Printf(ctx context.Context, format string, args ...any) {
	l.logger.DebugContext(ctx, fmt.Sprintf(format, args...))
}

func newRootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "leader",
		Short: "One instance out of many leads",
		Long: `leader elects one instance out of many: the one that runs the scheduler, the
migration, the consumer. They agree through Redis, PostgreSQL, MySQL, etcd
or Kubernetes.`,
		Version: version(),

		// main prints errors, once and without passwords; usage is for those who ask.
		SilenceErrors: true,
		SilenceUsage:  true,

		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			var warnings bytes.Buffer // for after holdOutput
			err := errors.Join(settle(cmd, &warnings), holdOutput(cmd))
			_, _ = warnings.WriteTo(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if flag := cmd.Flags().Lookup(logFormatFlag); flag != nil {
				logs.Use(logs.StyleOf(flag.Value.String()))
			}
			return refuseOwnParent(cmd)
		},
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if _, unknown := errors.AsType[*pflag.NotExistError](err); unknown {
			return fmt.Errorf("%w: see %s --help", err, cmd.CommandPath())
		}
		return err
	})
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp) // for those that take no arguments
	root.SetVersionTemplate("leader {{.Version}}\n")
	root.AddCommand(
		newDemoCommand(),
		newRunCommand(),
		newOnceCommand(),
		newServeCommand(),
		newStatusCommand(),
		newWatchCommand(),
		newDashboardCommand(),
		newListCommand(),
		newHistoryCommand(),
		newStepDownCommand(),
		newPauseCommand(),
		newResumeCommand(),
		newEndQuarantineCommand(),
		newForgetCommand(),
		newDoctorCommand(),
		newSchemaCommand(),
		newGuardianCommand(),
		newManCommand(),
		newVersionCommand(),
		newConfigTopic(),
	)
	for _, cmd := range root.Commands() {
		if cmd.Args == nil {
			cmd.Args = noArguments
		}
	}
	wrapped := fmt.Sprintf(".FlagUsagesWrapped %d", screen.TextWidth(os.Stdout)) // cobra leaves that to the terminal, which breaks words
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", wrapped) + settingsHint)
	refuseUnknownHelp(root)
	return root
}

func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Run: func(cmd *cobra.Command, _ []string) {
			_, _ = fmt.Fprintln(cmd.OutOrStdout(), "leader", version())
		},
	}
}

// noArguments is for commands that take flags only. Who names an election without --key is
// told how.
func noArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	hint := ""
	if key := cmd.Flags().Lookup("key"); key != nil && !key.Changed {
		hint = ": the election of that name is --key " + args[0]
	}
	return fmt.Errorf("%s takes flags only, but was given %q%s", cmd.CommandPath(), args[0], hint)
}

// refuseUnknownHelp has "leader help nope" and "leader completion tcsh" be errors. Cobra shows some help, with success.
func refuseUnknownHelp(root *cobra.Command) {
	refuse := func(_ *cobra.Command, args []string) error {
		found, rest, err := root.Find(args)
		if err == nil && len(rest) > 0 {
			err = fmt.Errorf("unknown command %q for %q", rest[0], found.CommandPath())
		}
		return err
	}
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, cmd := range root.Commands() {
		switch cmd.Name() {
		case "help":
			cmd.Args = refuse
			root.RemoveCommand(cmd) // cobra adds it again, last
		case "completion":
			cmd.Use, cmd.DisableFlagsInUseLine = "completion SHELL", true
			cmd.Args = func(_ *cobra.Command, args []string) error { return refuse(nil, append([]string{cmd.Name()}, args...)) }
			cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() } // cobra looks at Args only of what runs
		}
	}
}

// version says what was built, as the Go tool noted it in the binary: a tag, or the commit.
func version() string {
	number := "(unknown)"
	if build, ok := debug.ReadBuildInfo(); ok {
		number = build.Main.Version
	}
	return fmt.Sprintf("%s (%s %s/%s)", number, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
